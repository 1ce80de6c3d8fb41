#!/usr/bin/env bash
# Shared by backups and the restore drill: settings with defaults, the repository, the servers; sourced.
# shellcheck disable=SC2034  # read by the scripts that source this one

# as_owner ARGUMENT...: if called as root, as by `kubectl exec` and `chaosblink exec`, restart the script
# as the user who owns the files.
as_owner() {
  [[ $EUID != 0 || -z ${RUN_AS:-} ]] ||
    exec setpriv --reuid="$RUN_AS" --regid="$(id -g "$RUN_AS")" --init-groups "$BASH" "$0" "$@"
}

umask 077
mkdir -p "$DATA"
cd "$DATA" || exit

FULL_EVERY=${FULL_EVERY:-86400}              # seconds
INCREMENTAL_EVERY=${INCREMENTAL_EVERY:-3600} # seconds
DRILL_EVERY=${DRILL_EVERY:-86400}            # seconds
RETRY_AFTER=${RETRY_AFTER:-600}              # seconds, for what failed
TURN_WITHIN=${TURN_WITHIN:-120}              # seconds that a copy or drill waits for another one of the same store
KEPT=${KEPT:-2}                              # full backups, with all that belongs to them
# Seconds after which an incomplete WAL segment is archived too. This limits what a restore from the repository can lose.
SEGMENT_EVERY=${SEGMENT_EVERY:-300}

COPY_EVERY=${COPY_EVERY:-900}                # seconds between two copies of Vault and of every Redis set
COPIES=${COPIES:-96}                         # of each

STANDBY=$DATA/standby RESTORED=$DATA/restored
# Ports of restored servers: PostgreSQL, Vault (and the next port), the Redis sets.
RESTORED_PORT=6543 RESTORED_VAULT_PORT=6544 RESTORED_REDIS_PORT=6550
# Overrides for a copied server, whose configuration came with the copy.
ALONE="-c listen_addresses=$ADDRESS -c unix_socket_directories= -c shared_preload_libraries= \
-c synchronous_standby_names= -c shared_buffers=16MB\
${TRUSTED_CA:+ -c ssl_cert_file=$TLS/tls.crt -c ssl_key_file=$TLS/tls.key}"
export PGPASSFILE=$DATA/pgpass PGCONNECT_TIMEOUT=3
PATH=${PG_BIN:-$(printf '%s\n' /usr/lib/postgresql/*/bin | sort -V | tail -n 1)}:$PATH

log() { echo "$(date -u +%H:%M:%S.%3N) $INSTANCE: $*" >&2; }

# take_turn KIND STORE: wait for any other copy or drill of this store, which uses the same files and ports. The schedule
# starts them too, so the wait is limited: a drill that somebody keeps open must not stop the backups.
take_turn() {
  exec {TURN}>"turn-$1-$2"
  flock -n "$TURN" && return
  log "waiting for another $1 of $2"
  flock -w "$TURN_WITHIN" "$TURN" || { log "ERROR: another $1 of $2 is still running: try again when it has ended" && exit 1; }
}

# cluster ATTRIBUTES: how to reach a server of the cluster: `any`, or the `primary`.
cluster() {
  echo "host=$(sed 's/[^ =]*=//g; s/  */,/g' <<<"$POSTGRESQL_SERVERS") port=5432 user=repmgr dbname=postgres" \
    "target_session_attrs=$1 application_name=$INSTANCE keepalives_idle=1 keepalives_interval=1 keepalives_count=3"
}

repository() { pgbackrest --config="$DATA/pgbackrest.conf" --stanza=blinkchamber "$@"; }

cipher() { openssl enc -aes-256-cbc -pbkdf2 -pass "file:$SECRETS/backup-key" "$@"; }

# keep NAME FILE: store it as the newest copy of NAME and delete the oldest ones.
keep() {
  local copy
  mkdir -p copies
  copy=copies/$1.$(date +%s%3N)
  cipher -e -in "$2" -out "$copy.part"
  rm "$2"
  mv "$copy.part" "$copy"
  all_copies "$1" | head -n "-$COPIES" | xargs --no-run-if-empty rm
}

all_copies() { find copies -name "$1.*[0-9]" 2>/dev/null | sort; }

# newest NAME FILE [TIME]: decrypt the newest copy of NAME into FILE, or the one that was newest at TIME.
newest() {
  local copy latest=""
  [[ -z ${3:-} ]] || latest=$(date -d "$3" +%s%3N)
  copy=$(all_copies "$1" | awk -F. -v latest="$latest" '!latest || $NF <= latest' | tail -n 1)
  [[ -n $copy ]] || { log "there is no copy of $1${3:+ from before $3}" && return 1; }
  cipher -d -in "$copy" -out "$2"
}

# redis_sets: the number of sets, counted by the masters' names; in a cluster their addresses contain the names too.
redis_sets() { grep -oE '(^| )redis-master-[0-9]+=' <<<"$REDIS_SERVERS" | wc -l; }

milliseconds() { date +%s%3N; }

# note KIND: publish that a backup (full, incr, vault, redis) was made, or that all were restored (drill).
note() {
  psql -XAtqw -d "$(cluster primary)" -c "SET client_min_messages = warning" \
    -c "CREATE TABLE IF NOT EXISTS backups (kind text NOT NULL, finished timestamptz NOT NULL)" \
    -c "GRANT SELECT ON backups TO pg_monitor" -c "INSERT INTO backups VALUES ('$1', now())" >/dev/null ||
    log "the cluster could not be told of this $1"
}
