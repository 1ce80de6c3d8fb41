#!/usr/bin/env bash
# One PgPool instance: pgpool and the follower under one main process that ends when either ends.
#
# Environment: INSTANCE ADDRESS DATA SECRETS FILES (docs/reference/configuration.md) and BACKENDS, the PostgreSQL instances in the
# form of PEERS; settings with defaults: settings.sh.
set -euo pipefail

RUN_AS=${RUN_AS:-postgres}

# As root: put files and secrets where the server's user can read them, then become that user (no fork).
drop_privileges() {
  install -d -o "$RUN_AS" -m 0700 "$DATA" "$DATA/files" "$DATA/secrets"
  install -o "$RUN_AS" -m 0700 "$FILES"/*.sh "$FILES"/*.pl "$DATA/files"
  install -o "$RUN_AS" -m 0600 "$SECRETS"/*-password "$DATA/secrets"
  cd "$DATA"
  exec setpriv --reuid="$RUN_AS" --regid="$(id -g "$RUN_AS")" --init-groups \
    env HOME="$DATA" FILES="$DATA/files" SECRETS="$DATA/secrets" "$BASH" "$DATA/files/start.sh"
}

if [[ $EUID == 0 ]]; then
  drop_privileges
fi
umask 0077
mkdir -p "$DATA"
cd "$DATA"
for part in settings session configure follow abandoned kill; do
  # shellcheck source=/dev/null
  source "$FILES/$part.sh"
done

PGPOOL="" FOLLOWER=""

stop_all() {
  trap '' TERM INT
  [[ -z $FOLLOWER ]] || kill "$FOLLOWER" 2>/dev/null || true
  # INT is a fast shutdown: clients are disconnected.
  [[ -z $PGPOOL ]] || kill -INT "$PGPOOL" 2>/dev/null || true
  [[ -z $PGPOOL ]] || continue_stopped
  [[ -z $PGPOOL ]] || wait "$PGPOOL" 2>/dev/null || true
  exit "${1:-0}"
}

trap stop_all TERM INT
"$FILES/free-memory.sh" || log "shared memory of an earlier PgPool may be left"
write_configuration
exec {ANSWERS}<> <(:)
# shellcheck disable=SC2034  # read by follow.sh
exec {EDGES}> >(exec setpriv --pdeathsig KILL "$FILES/announce.pl" "$ADDRESS" >&"$ANSWERS")
wait_for_primary
# A high priority is for this script and PgPool's parent alone: its children may spin (abandoned.sh).
alone=()
(($(nice) >= 0)) || alone=(chrt --reset-on-fork --other 0)
while :; do
  name_primary "$PRIMARY"
  # Symbols are resolved once, and not again in each child.
  LD_BIND_NOW=1 "${alone[@]}" pgpool -n -f "$DATA/pgpool.conf" -a "$DATA/pool_hba.conf" -F "$DATA/pcp.conf" &
  PGPOOL=$!
  follow "$PRIMARY" &
  FOLLOWER=$!
  watch_clients &
  wait -n "$PGPOOL" "$FOLLOWER" || true
  [[ -e $DATA/restart ]] || break
  kill_pgpool
  await_restart
done
log "a process ended"
stop_all 1
