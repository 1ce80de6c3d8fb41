#!/usr/bin/env bash
# Restores the newest backup from the repository into a separate server, reads every row, prints `ready`, and removes the
# server when its standard input ends.
#
#   drill-postgresql.sh [TIME]    the state at that time, e.g. '2026-12-18 16:55:18+00'; default: the latest in the repository
#
# Environment: as start.sh. The server listens at ADDRESS, port 6543, with the users and passwords of the cluster.
set -euo pipefail
# shellcheck source=platform/chart/files/backup/settings.sh
source "$FILES/settings.sh"
as_owner "$@"

remove() {
  trap '' TERM INT
  [[ ! -e $RESTORED/postmaster.pid ]] || pg_ctl -D "$RESTORED" -m immediate -w stop >/dev/null || true
  rm -rf "$RESTORED"
}

# It must neither replicate nor archive. If it outlives this script, the next drill must get its turn to remove it.
start() {
  pg_ctl -D "$RESTORED" -w -t 600 -l "$DATA/restored.log" \
    -o "$ALONE -c port=$RESTORED_PORT -c primary_conninfo= -c archive_mode=off" start >/dev/null {TURN}>&-
}

asked() { psql -XAtqw -d "host=$ADDRESS port=$RESTORED_PORT user=repmgr dbname=postgres" -c "$@"; }

take_turn drill postgresql
trap remove EXIT
remove
began=$(milliseconds)
target=(--type=default)
[[ -z ${1:-} ]] || target=(--type=time "--target=$1" --target-action=promote)
repository --pg1-path="$RESTORED" --archive-mode=off "${target[@]}" restore
start
# PostgreSQL exits if the repository lacks the WAL to reach the requested time.
until [[ $(asked "SELECT pg_is_in_recovery()" 2>/dev/null) == f ]]; do
  pg_ctl -D "$RESTORED" status >/dev/null || { tail -n 5 restored.log >&2 && exit 1; }
  sleep 0.1
done
took=$(($(milliseconds) - began))
# A database that was being dropped at that time is invalid (-2), and accepts no connection.
asked "SELECT datname FROM pg_database WHERE datallowconn AND datconnlimit <> -2" --record-separator-zero >databases
while IFS= read -r -d '' database; do
  # As an argument, the name could pass for an option or a connection string.
  # Hide the harmless warning about tables that reference each other.
  PGDATABASE=$database pg_dump -w -h "$ADDRESS" -p "$RESTORED_PORT" -U repmgr 2>dump.log >/dev/null ||
    { cat dump.log >&2 && exit 1; }
done <databases
log "restored within $took ms, and every row can be read"
echo "ready $took"
cat >/dev/null
