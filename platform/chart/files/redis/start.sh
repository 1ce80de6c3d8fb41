#!/bin/sh
# Runs one Redis server: asks the Sentinels for its role, renders $DATA/redis.conf and starts the server.
#
# Environment: INSTANCE ADDRESS PEERS DATA SECRETS FILES (docs/reference/configuration.md; PEERS: those of this set, masters first),
# RUN_AS, SET (1..3), or SETS, the number of sets in PEERS (pods of one kind share one environment: SET then follows from
# the number in the name), SENTINELS (name=address ...), INITIAL_ROLE (master or replica), REDIS_SERVER (redis-server),
# REDIS_MAXMEMORY (64mb), EXTRA_BIND (more addresses to listen on, 127.0.0.1 in a pod), REDIS_WAITS_FOR_MASTER (60 s),
# REDIS_APPENDFSYNC (everysec): if a server is killed during an fsync, or loses power, it loses up to 2 s of this copy. The
# promise relies on the second copy, so everysec is the default; always costs one disk flush per round of the event
# loop.
set -eu

if [ "$(id -u)" = 0 ] && [ "${RUN_AS:-root}" != root ]; then
  mkdir -p "$DATA"
  chown -R "$RUN_AS" "$DATA"
  exec setpriv --reuid "$RUN_AS" --regid "$(id -g "$RUN_AS")" --init-groups "$0" "$@"
fi

CONF="$DATA/redis.conf"
STOPPED="$DATA/stopped" # exists from an orderly stop until the next start
# shellcheck source=/dev/null
. "$FILES/peers.sh"

say() {
  echo "start.sh: $INSTANCE $*"
}

fail() {
  echo "start.sh: $INSTANCE $*" >&2
  exit 1
}

# The newest view among the Sentinels that answer, on one line: "config-epoch leader down-after-ms failover-timeout-ms
# replicas flags". A finished failover has a higher configuration epoch than the state before. Prints nothing if no
# Sentinel answers.
newest_view() {
  for sentinel in $SENTINELS; do
    "$FILES/ask-sentinel.sh" 1 "${sentinel#*=}" "SENTINEL MASTER set-$SET" 2>/dev/null || true
    echo end
  done | awk '
    $0 == "end" && ("ip" in value) && (newest == "" || value["config-epoch"] + 0 > epoch) {
      epoch = value["config-epoch"] + 0
      newest = epoch " " value["ip"] " " value["down-after-milliseconds"] " " value["failover-timeout"] " " \
        value["num-slaves"] " " value["flags"]
    }
    $0 == "end" { delete value; key = ""; next }
    key == "" { key = $0; next }
    { value[key] = $0; key = "" }
    END { if (newest != "") print newest }'
}

# Milliseconds that the Sentinels may need to replace a dead master: they notice after down-after plus one ping (1 s),
# agree within one round of questions (1 s), elect (1 s), see the promotion in the next INFO (1 s) and announce it in
# the next hello (2 s). Periods are sentinel.c's: PING 1 s, ASK 1 s, INFO 1 s while failing over, PUBLISH 2 s.
failover_window() {
  echo $(($1 + 6000))
}

answers() {
  ask "$1" PING 2>/dev/null | grep -q PONG
}

# What each Sentinel knows of the set's replicas.
replicas() {
  for sentinel in $SENTINELS; do
    "$FILES/ask-sentinel.sh" 1 "${sentinel#*=}" "SENTINEL REPLICAS set-$SET" 2>/dev/null || true
  done
}

# Whether no replica answers that the Sentinels could promote.
is_alone() {
  for replica in $(replicas | awk '$0 == "ip" { getline; if (!seen[$0]++) print }'); do
    [ "$replica" = "$SELF" ] || ! answers "$replica" || return 1
  done
}

# Whether a majority of the Sentinels has this record of the set (lease.pl).
recorded() {
  [ "$(for sentinel in $SENTINELS; do
    "$FILES/ask-sentinel.sh" 1 "${sentinel#*=}" "SENTINEL MASTER set-$SET" --csv 2>/dev/null || true
  done | grep -Ec "\"parallel-syncs\",\"$1\"")" -ge "$(majority)" ]
}

# No replica can replace a master that wrote alone. Version 0.2.0 recorded 2 for any master.
wrote_alone() {
  recorded "(2|$OWN)"
}

# The supervisor restarts a dead master before the Sentinels have noticed, and they still name it. An immediate start
# could race with their failover: wait until they name another, or until the window has passed and none of them is
# failing over. No window is needed after an orderly stop if the replicas are down too, or if the master wrote
# alone. Prints the newest view.
wait_for_failover() {
  view=$1
  # shellcheck disable=SC2086 # the view's fields
  set -- $view
  deadline=$(($(now_ms) + $(failover_window "$3")))
  if [ "$2" = "$SELF" ] && [ -e "$STOPPED" ] && is_alone; then deadline=0; fi
  if [ "$2" = "$SELF" ] && [ -e "$CONF" ] && wrote_alone; then
    echo "$view"
    return
  fi
  while [ "$2" = "$SELF" ]; do
    case $6 in *failover_in_progress*) busy=yes ;; *) busy=no ;; esac
    [ "$busy" = no ] && [ "$(now_ms)" -ge "$deadline" ] && break
    sleep 0.2
    newer=$(newest_view)
    [ -n "$newer" ] && view=$newer
    # shellcheck disable=SC2086
    set -- $view
  done
  echo "$view"
}

# The last leader, from the configuration that Sentinel rewrites; empty for a master.
last_leader() {
  sed -n 's/^replicaof "\{0,1\}\([^" ]*\)"\{0,1\} .*/\1/p' "$CONF" | tail -n 1
}

give_up_lone_writes() {
  say "has lost its data, and with it the only copy of the writes that it took alone"
  "$FILES/accept-loss.sh"
}

# First start, without any old data. The Sentinels may only know their own first configuration.
decide_first() {
  view=$1
  # shellcheck disable=SC2086
  set -- $view
  if [ -n "${2:-}" ] && [ "$2" != "$SELF" ]; then
    ! recorded "$OWN" || give_up_lone_writes
    LEADER=$2
    say "starts as replica of $LEADER: the Sentinels name it (first start here)"
  elif [ "${5:-0}" -gt 0 ]; then
    # The replica would copy an empty master: let the Sentinels promote the replica first.
    ! wrote_alone || give_up_lone_writes
    view=$(wait_for_failover "$view")
    # shellcheck disable=SC2086
    set -- $view
    [ "$2" != "$SELF" ] || fail "has no data, and the Sentinels still name it master of replicas that may have some"
    LEADER=$2
    say "starts as replica of $LEADER: it came back without its data"
  elif [ "$INITIAL_ROLE" = replica ]; then
    LEADER=$(other)
    say "starts as replica of $LEADER: first start, initial role"
  else
    say "starts as master: first start, initial role"
  fi
}

# A later start: the Sentinels decide, or the last role if they do not answer after some time to start.
decide_again() {
  tries=0
  view=$(newest_view)
  while [ -z "$view" ] && [ "$tries" -lt 25 ]; do
    tries=$((tries + 1))
    sleep 0.2
    view=$(newest_view)
  done
  if [ -z "$view" ]; then
    LEADER=$(last_leader)
    say "starts as ${LEADER:+replica of }${LEADER:-master}: no Sentinel answers, last role"
    return
  fi
  began=$(now_ms)
  view=$(wait_for_failover "$view")
  # shellcheck disable=SC2086
  set -- $view
  if [ "$2" = "$SELF" ]; then
    say "starts in place as master: no failover within $(($(now_ms) - began)) ms"
  elif recorded "$OWN"; then
    RECLAIMS=yes
    say "starts as master: the Sentinels name $2, which lacks the writes that this server took alone"
  else
    LEADER=$2
    say "starts as replica of $LEADER: the Sentinels name it (waited $(($(now_ms) - began)) ms)"
  fi
}

# A Sentinel needs several seconds to find a master at a new address. Until then, it would promote any replica that starts.
master_is_back() {
  answers "$LEADER" || return 1
  for sentinel in $SENTINELS; do
    case $("$FILES/ask-sentinel.sh" 1 "${sentinel#*=}" "SENTINEL MASTER set-$SET" 2>/dev/null) in
    *s_down*) return 1 ;;
    esac
  done
}

# An upgrade may stop a replica just before its master, which then has the only copy of the last writes. If the replica
# started first, the Sentinels would promote it. So it waits for its master, but not for one that never returns.
wait_for_master() {
  [ -e "$STOPPED" ] && [ -n "$LEADER" ] && ! master_is_back || return 0
  say "waits for $LEADER, which may have newer writes"
  deadline=$(($(now_ms) + ${REDIS_WAITS_FOR_MASTER:-60} * 1000))
  until master_is_back || [ "$(now_ms)" -ge "$deadline" ]; do
    sleep 0.5
  done
  LEADER=
  decide_again
}

# Create $DATA/empty if this server must still copy its master's data, not if both are empty. A master that does not
# answer within 3 s may have data.
note_emptiness() {
  tries=15
  until keys=$(ask "$LEADER" DBSIZE 2>/dev/null | sed -n 2p) && [ -n "$keys" ]; do
    tries=$((tries - 1))
    [ "$tries" -gt 0 ] || break
    sleep 0.2
  done
  [ "$keys" = 0 ] || : >"$DATA/empty"
}

# Whether a Sentinel still uses this server's data from before the restart: for 5 s (sentinelSelectSlave) it could promote
# this server. After a failover, it knows only the address of a replica that is down, and reports that as 0 ms old.
remembered() {
  replicas | awk -v self="$SELF" '
    $0 == "ip" { getline; mine = ($0 == self) }
    $0 == "runid" { getline; heard = ($0 != "") }
    $0 == "info-refresh" { getline; if (mine && heard && $0 < 6000) found = 1 }
    END { exit !found }'
}

# Sentinel never promotes a server with priority 0: the returning master would copy an empty one.
priority() {
  if [ -e "$DATA/empty" ]; then echo 0; else echo 100; fi
}

until_filled() {
  until [ "$(field "$ADDRESS" master_link_status)" = up ]; do
    kill -0 "$SERVER" 2>/dev/null || return 0
    sleep 0.2
  done
  ask "$ADDRESS" "CONFIG SET replica-priority 100" >/dev/null
  rm -f "$DATA/empty"
  say "has its master's data and may be promoted"
}

# A replica that may have missed writes starts without the commands that change its role, and so does a lone master that
# the Sentinels would demote. lease.pl allows them again.
fixed_role() {
  [ -n "$LEADER$RECLAIMS" ] || return 0
  ! recorded 1 || return 0
  echo "user default on #$(printf %s "$password" | sha256sum | cut -c 1-64) ~* &* +@all -slaveof -replicaof"
}

render() {
  password=$(cat "$SECRETS/redis-password")
  [ -n "$password" ] || fail "finds $SECRETS/redis-password empty"
  cat <<CONF
include $FILES/redis.conf
dir $DATA
bind $ADDRESS ${EXTRA_BIND:-}
bind-source-addr $ADDRESS
unixsocket redis.sock
replica-announce-ip $SELF
replica-announce-port 6379
appendfsync ${REDIS_APPENDFSYNC:-everysec}
maxmemory ${REDIS_MAXMEMORY:-64mb}
replica-priority $(priority)
requirepass "$password"
masterauth "$password"
${LEADER:+replicaof $LEADER 6379}
$(fixed_role)
$("$FILES/redis-tls.sh" 6379)
CONF
}

umask 077
mkdir -p "$DATA"
SELF=$(self)
OWN=$(($(printf %s "$INSTANCE" | cksum | cut -d ' ' -f 1) % 1000000000 + 3)) # this server in the Sentinels' record
RECLAIMS=
LEADER=
if [ -e "$CONF" ]; then
  decide_again
  wait_for_master
else
  decide_first "$(newest_view)"
  [ -z "$LEADER" ] || note_emptiness
  while [ -e "$DATA/empty" ] && remembered; do
    sleep 0.2
  done
fi
render >"$CONF.new"
mv "$CONF.new" "$CONF"
rm -f "$STOPPED"
"${REDIS_SERVER:-redis-server}" "$CONF" &
SERVER=$!
setpriv --pdeathsig KILL "$FILES/lease.pl" "$SELF" "$SET" "$OWN" &
LEASE=$!
[ ! -e "$DATA/empty" ] || until_filled &
[ -z "${TRUSTED_CA-}" ] || "$FILES/on-renewal.sh" "$FILES/renew.sh" &

# shellcheck disable=SC2329  # called by a trap
hand_over() {
  "$FILES/hand-over.sh" || say "still leads the set: the hand-over failed"
}

# Before it stops, a master hands over.
# shellcheck disable=SC2329
stop() {
  trap '' TERM INT USR1
  hand_over
  true >"$STOPPED" || true
  kill -KILL "$LEASE" 2>/dev/null || true # Redis would wait 10 s for it, as for a replica that is behind
  kill -TERM "$SERVER" 2>/dev/null || true
  wait "$SERVER" || true
  exit 0
}

trap stop TERM INT
trap hand_over USR1
# A signal interrupts `wait`, not the server.
while :; do
  wait "$SERVER" && code=0 || code=$?
  kill -0 "$SERVER" 2>/dev/null || break
done
kill -KILL "$LEASE" 2>/dev/null || true # setpriv may not have tied it to this script yet
exit "$code"
