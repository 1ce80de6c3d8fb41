#!/usr/bin/env bash
# Settings of a PostgreSQL instance: everything that varies, with its default; sourced by the other scripts.
# shellcheck disable=SC2034  # read by the scripts that source this one

PG_PORT=${PG_PORT:-5432}
PG_LISTEN=${PG_LISTEN:-$ADDRESS}
PG_SYNCHRONOUS_COMMIT=${PG_SYNCHRONOUS_COMMIT:-on}
# Twice the connections of both PgPools' children (2 x 40 x 2), because PgPool opens new ones before the server has noticed
# the end of the old ones, plus some for other clients. PgPool treats a server without free slots as dead.
PG_MAX_CONNECTIONS=${PG_MAX_CONNECTIONS:-330}
# scram-sha-256 or md5. PgPool's SCRAM code needs about 10 ms of CPU per client and server: after every attach all its
# sessions log in again, and on two busy cores this storm can sustain itself for 80 s. Passwords are 24 random bytes, so
# md5's cheap guesses find nothing; but it does not protect against a stolen pg_authid.
PG_AUTHENTICATION=${PG_AUTHENTICATION:-scram-sha-256}
PG_SHARED_BUFFERS=${PG_SHARED_BUFFERS:-32MB}
PG_WAL_SENDER_TIMEOUT=${PG_WAL_SENDER_TIMEOUT:-3s}
PG_WAL_RECEIVER_TIMEOUT=${PG_WAL_RECEIVER_TIMEOUT:-3s}
PG_WAL_KEEP_SIZE=${PG_WAL_KEEP_SIZE:-128MB}
PG_MAX_WAL_SIZE=${PG_MAX_WAL_SIZE:-256MB}
# A dead standby's slot may hold back this much WAL; beyond it, the standby is cloned again.
PG_MAX_SLOT_WAL_KEEP_SIZE=${PG_MAX_SLOT_WAL_KEEP_SIZE:-512MB}
ALLOWED_NETWORK=${ALLOWED_NETWORK:-samenet}

# Seconds for which the first instance looks for a running cluster before it creates one.
PG_INIT_WAIT=${PG_INIT_WAIT:-1}
# Seconds from a standby's start until it must stream; then it tries a more thorough way to rejoin.
PG_STREAM_TIMEOUT=${PG_STREAM_TIMEOUT:-8}
# Seconds for which a standby may fail to stream from a running primary before it rejoins from the start.
PG_STREAM_LOST_TIMEOUT=${PG_STREAM_LOST_TIMEOUT:-15}
# Seconds without a primary after which a newly started standby, which has no repmgrd yet, may be promoted.
PG_ORPHAN_TIMEOUT=${PG_ORPHAN_TIMEOUT:-30}
# Seconds for a server to give its vote. A login takes some on a busy machine; a failover cannot wait longer.
PG_VOTE_TIMEOUT=${PG_VOTE_TIMEOUT:-5}
# Seconds without an answer from any peer after which a primary stops itself.
PG_FENCE_TIMEOUT=${PG_FENCE_TIMEOUT:-3}
# Seconds of the failover window for the election, the promotion and until peers see it.
PG_PROMOTE_ALLOWANCE=${PG_PROMOTE_ALLOWANCE:-4}

REPMGR_MONITOR_INTERVAL=${REPMGR_MONITOR_INTERVAL:-1}
REPMGR_RECONNECT_ATTEMPTS=${REPMGR_RECONNECT_ATTEMPTS:-3}
REPMGR_RECONNECT_INTERVAL=${REPMGR_RECONNECT_INTERVAL:-1}
REPMGR_CONNECT_TIMEOUT=${REPMGR_CONNECT_TIMEOUT:-2}

PGDATA_DIR=$DATA/pgdata
REPMGR_CONF=$DATA/repmgr.conf
NODE_ID=$((${INSTANCE##*-} + 1))
SLOT=repmgr_slot_$NODE_ID
export PGPASSFILE=$DATA/pgpass
export PGCONNECT_TIMEOUT=$REPMGR_CONNECT_TIMEOUT
# Otherwise libpq looks for a Kerberos ticket before every ping.
export PGGSSENCMODE=disable
# Nothing here may hang on a silent peer (libpq, "Parameter Key Words").
KEEPALIVES="keepalives_idle=1 keepalives_interval=1 keepalives_count=3 tcp_user_timeout=3000"

# The directory of the server's programs: PG_BIN, else pg_config's, else that of the newest version installed.
pg_bin() {
  local found
  if [[ -n ${PG_BIN:-} ]]; then
    echo "$PG_BIN"
  elif found=$(pg_config --bindir 2>/dev/null) && [[ -x $found/postgres ]]; then
    echo "$found"
  else
    printf '%s\n' /usr/lib/postgresql/*/bin | sort -V | tail -n 1
  fi
}
PG_BIN=$(pg_bin)
export PATH=$PG_BIN:$PATH

log() { echo "$(date -u +%H:%M:%S.%3N) $INSTANCE: $*" >&2; }

# pause SECONDS: like `sleep`, at half its cost. Nothing is ever written to this pipe.
# The subshell is for a bug in Bash 5.2: if the timeout is over before `read` begins to wait, as on a busy machine, the
# shell blocks random signals for good.
exec {NOTHING}<> <(:)
pause() { (read -rt "$1" -u "$NOTHING") || true; }

# wait_until SECONDS COMMAND...: true as soon as COMMAND succeeds, false after SECONDS.
wait_until() {
  local deadline=$((SECONDS + $1))
  shift
  until "$@"; do
    ((SECONDS < deadline)) || return 1
    pause 0.2
  done
}

# Seconds within which repmgrd elects the successor of a killed primary: one monitor interval to notice, attempts x interval
# to retry, and two monitor intervals until every sibling agrees (primary_visibility_consensus). repmgrd never repeats a
# cancelled election: then the guard decides.
election_window() {
  echo $((REPMGR_MONITOR_INTERVAL + REPMGR_RECONNECT_ATTEMPTS * REPMGR_RECONNECT_INTERVAL + 2 * REPMGR_MONITOR_INTERVAL))
}

# Seconds within which there is another primary, including its promotion. (A port without a process refuses immediately,
# so attempts need no timeout.)
failover_window() { echo $(($(election_window) + PG_PROMOTE_ALLOWANCE)); }
