#!/usr/bin/env bash
# Runs the backups of PostgreSQL, Vault and Redis.
#
# PostgreSQL's backups come from a dedicated standby. No commit waits for it and it never becomes primary, so it can be stopped
# for the second that a backup takes. It archives every WAL segment, regardless of which server is the primary.
#
# Environment: INSTANCE ADDRESS PORT DATA SECRETS FILES TLS (docs/reference/configuration.md), POSTGRESQL_SERVERS VAULT_SERVERS
# REDIS_SERVERS: in the form of PEERS; PG_BIN (newest); SCHEDULED: set if CronJobs trigger the backups; settings with defaults:
# settings.sh.
set -euo pipefail
# shellcheck source=platform/chart/files/backup/settings.sh
source "$FILES/settings.sh"

POSTGRES="" SERVED=$PORT

write_configuration() {
  local password
  mkdir -p repository locks spool
  password=$(<"$SECRETS/repmgr-password")
  password=${password//\\/\\\\}
  echo "*:*:*:repmgr:${password//:/\\:}" >pgpass
  cat >pgbackrest.conf <<CONF
[global]
repo1-path=$DATA/repository
repo1-cipher-type=aes-256-cbc
repo1-cipher-pass=$(<"$SECRETS/backup-key")
repo1-retention-full=$KEPT
repo1-bundle=y
neutral-umask=n
compress-type=zst
lock-path=$DATA/locks
spool-path=$DATA/spool
log-level-file=off
log-level-console=warn

[blinkchamber]
pg1-path=$STANDBY
CONF
}

copy_cluster() {
  rm -f "$STANDBY/PG_VERSION" # first, so that the next start does not use a half-deleted copy
  rm -rf "$STANDBY" "$STANDBY.new"
  until pg_basebackup -d "$(cluster any)" -D "$STANDBY.new" -X stream -c fast -w --no-manifest --no-sync; do sleep 1; done
  touch "$STANDBY.new/standby.signal"
  mv "$STANDBY.new" "$STANDBY"
  repository --no-online stanza-create
  log "copied the cluster"
}

# start_standby [PORT]
start_standby() {
  SERVED=${1:-$PORT}
  # shellcheck disable=SC2086 # one word per option
  postgres -D "$STANDBY" $ALONE -c port="$SERVED" \
    -c primary_conninfo="$(cluster primary) passfile=$PGPASSFILE" -c primary_slot_name= -c archive_mode=always \
    -c archive_command="pgbackrest --config=$DATA/pgbackrest.conf --stanza=blinkchamber archive-push %p" &
  POSTGRES=$!
  for _ in {1..100}; do
    ! streams || return 0
    sleep 0.2
  done
  log "does not stream yet"
}

stop_standby() {
  kill -INT "$POSTGRES" 2>/dev/null || true
  wait "$POSTGRES" 2>/dev/null || true
}

streams() {
  [[ $(psql -XAtqw -d "host=$ADDRESS port=$SERVED user=repmgr dbname=postgres" \
    -c "SELECT status FROM pg_stat_wal_receiver" 2>/dev/null) == streaming ]]
}

# backup full|incr
backup() {
  local began=$SECONDS code=0
  stop_standby
  if repository --no-online --type="$1" backup; then
    log "$1 backup after $((SECONDS - began)) s"
    note "$1"
  else
    log "the $1 backup failed"
    code=1
  fi
  start_standby
  return "$code"
}

copies() {
  local store code=0
  for store in vault redis; do
    if "$FILES/copy.sh" "$store"; then note "$store"; else log "$store could not be copied" && code=1; fi
  done
  return "$code"
}

drill() {
  if "$FILES/drill.sh"; then note drill; else log "the newest backups could not all be restored" && return 1; fi
}

declare -A PAUSED_UNTIL=()
# Seconds until the next retry, if sooner than RETRY_AFTER. The first copies fail while Vault is still being set up.
declare -A EARLY_RETRY=([copies]=5)

# due KIND SECONDS: whether it was requested (ask.sh), has never succeeded, or the interval has passed.
due() {
  [[ ! -e asked-$1 ]] || return 0
  ((SECONDS >= ${PAUSED_UNTIL[$1]:-0})) || return 1
  [[ ! -e last-$1 ]] || { [[ -z ${SCHEDULED-} ]] && older "last-$1" "$2"; }
}

# older FILE SECONDS. The file's time is read again only if it may be old enough, so that an idle turn starts no process.
declare -A CHANGED=()
older() {
  ((EPOCHSECONDS - ${CHANGED[$1]:-0} >= $2)) || return 1
  CHANGED[$1]=$(stat -c %Y "$1")
  ((EPOCHSECONDS - ${CHANGED[$1]} >= $2))
}

# carry_out KIND COMMAND...: run it; retry a failure after RETRY_AFTER at the latest.
carry_out() {
  local code=0 pause=${EARLY_RETRY[$1]:-$RETRY_AFTER}
  [[ ! -e asked-$1 ]] || mv "asked-$1" "taken-$1"
  if "${@:2}"; then
    touch "last-$1"
  else
    code=1
    rm -f "last-$1"
    ((pause < RETRY_AFTER)) || pause=$RETRY_AFTER
    PAUSED_UNTIL[$1]=$((SECONDS + pause))
    EARLY_RETRY[$1]=$((pause * 3 / 2))
  fi
  answer "$1" "$code"
}

# answer KIND CODE: report the result to ask.sh.
answer() {
  [[ -e taken-$1 ]] || return 0
  echo "$2" >"taken-$1"
  mv "taken-$1" "answered-$1"
}

stop_all() {
  trap '' TERM INT
  [[ -z $POSTGRES ]] || stop_standby
  exit
}

trap stop_all TERM INT
trap '[[ -z $POSTGRES ]] || kill -HUP "$POSTGRES" 2>/dev/null || true' HUP
[[ -z ${TRUSTED_CA-} ]] || "$FILES/on-renewal.sh" kill -HUP $$ &
write_configuration
[[ -e $STANDBY/PG_VERSION ]] || copy_cluster
for kind in full incr copies drill; do answer "$kind" 1; done # its server ended meanwhile
if [[ -e last-full ]]; then
  start_standby
else # use another port, so that the server is ready only after its first backup
  start_standby "$RESTORED_PORT"
  carry_out full backup full
  touch last-incr
fi
# Not in the first minutes, when all servers are busy.
PAUSED_UNTIL[drill]=$((SECONDS + 900))
heard=$SECONDS
while :; do
  ! due copies "$COPY_EVERY" || carry_out copies copies
  if due full "$FULL_EVERY"; then
    carry_out full backup full
    touch last-incr
  elif due incr "$INCREMENTAL_EVERY"; then
    carry_out incr backup incr
  elif due drill "$DRILL_EVERY"; then
    carry_out drill drill
  fi
  if [[ ! -e last-segment ]] || older last-segment "$SEGMENT_EVERY"; then
    touch last-segment
    psql -XAtqw -d "$(cluster primary)" -c "SELECT pg_switch_wal()" >/dev/null || true
  fi
  # It is ahead of the new primary, or the cluster no longer has the WAL it needs: copy it again and take a full backup.
  if ((SECONDS - heard < 30)); then
    : # each check is a login
  elif streams; then
    heard=$SECONDS
  elif ((SECONDS - heard > 90)) && psql -XAtqw -d "$(cluster primary)" -c "" 2>/dev/null; then
    log "has not streamed for $((SECONDS - heard)) s beside a living primary"
    stop_standby
    copy_cluster
    start_standby
    rm -f last-full
    heard=$SECONDS
  fi
  sleep 5 &
  wait $! || true
  kill -0 "$POSTGRES" 2>/dev/null || { log "the standby ended" && exit 1; }
done
