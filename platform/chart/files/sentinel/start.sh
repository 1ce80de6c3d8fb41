#!/bin/sh
# Runs one Sentinel: writes $DATA/sentinel.conf at the first start and execs the server.
#
# Environment: INSTANCE ADDRESS DATA SECRETS FILES (docs/reference/configuration.md), RUN_AS, MASTERS (set-1=address ...:
# the masters at the very first start), REDIS_SERVER (redis-server), EXTRA_BIND, SENTINEL_QUORUM (2),
# SENTINEL_DOWN_AFTER_MS (2000), SENTINEL_FAILOVER_TIMEOUT_MS (3000), SENTINEL_HOSTNAMES (no; yes if addresses in
# MASTERS are names), and optionally REPLICAS (name=address ...: all other servers) and SENTINEL_AUTH (if set, clients
# need Redis's password).
#
# failover-timeout: a Sentinel that voted, or lost an election, tries again after twice this. With less than half of what a
# failover may take (votes 1 s, start spread 1 s, INFO 1 s, hello 2 s: 5 s), a second Sentinel would start another
# failover during the first; a higher value makes a split vote more expensive. Hence 3 s.
# down-after: 1 s can cause a second failover on a loaded machine; 2 s tolerates two lost pings.
# parallel-syncs: a master sets it to a number of its own while it writes alone (redis/lease.pl).
# announce-ip: never a name. Other Sentinels would look it up for every hello message, and answer nobody until the DNS
# has answered. They recognise a Sentinel with a new address by its id, which follows from its name: after a lost disk
# they would otherwise count it twice.
set -eu

if [ "$(id -u)" = 0 ] && [ "${RUN_AS:-root}" != root ]; then
  mkdir -p "$DATA"
  chown -R "$RUN_AS" "$DATA"
  exec setpriv --reuid "$RUN_AS" --regid "$(id -g "$RUN_AS")" --init-groups "$0" "$@"
fi

CONF="$DATA/sentinel.conf"

# All Sentinels miss a crashed master at the same moment. If they all stood for election, each would vote for itself.
# So those beyond the quorum wait a little longer, and break the tie.
down_after() {
  echo $((${SENTINEL_DOWN_AFTER_MS:-2000} + (${INSTANCE##*-} < ${SENTINEL_QUORUM:-2} ? 0 : 500)))
}

master() {
  cat <<CONF
sentinel monitor $1 $2 6379 ${SENTINEL_QUORUM:-2}
sentinel auth-pass $1 $PASSWORD
sentinel down-after-milliseconds $1 $(down_after)
sentinel failover-timeout $1 ${SENTINEL_FAILOVER_TIMEOUT_MS:-3000}
sentinel parallel-syncs $1 1
CONF
}

# Make Sentinel run demote.sh whenever it learns of a new master.
demote() {
  for entry in $MASTERS; do
    echo "sentinel client-reconfig-script ${entry%%=*} $FILES/demote.sh"
  done
}

# TLS and the password, which Sentinel also sends to the other Sentinels.
secured() {
  "$FILES/redis-tls.sh" 26379
  [ -z "${SENTINEL_AUTH-}" ] || printf 'requirepass "%s"\n' "$PASSWORD"
}

render() {
  cat "$FILES/sentinel.conf"
  cat <<CONF
dir $DATA
bind $ADDRESS ${EXTRA_BIND:-}
bind-source-addr $ADDRESS
sentinel myid $(printf %s "$INSTANCE" | sha1sum | cut -c 1-40)
sentinel announce-ip $ADDRESS
sentinel announce-port 26379
sentinel resolve-hostnames ${SENTINEL_HOSTNAMES:-no}
sentinel announce-hostnames ${SENTINEL_HOSTNAMES:-no}
CONF
  secured
  for entry in $MASTERS; do
    master "${entry%%=*}" "${entry#*=}"
  done
  demote
}

# A Redis server's replication state. The password goes through stdin: neither environment nor arguments hold it.
replication() {
  printf 'AUTH "%s"\nINFO replication\n' "$PASSWORD" | timeout 1 redis-cli -h "$1" 2>/dev/null
}

# Sentinel learns of replicas from INFO at its start and then every 10 s: if it starts before the replica has attached, it
# could not promote it for 10 s. Wait up to 5 s for the replica, then start anyway.
wait_for_replicas() {
  tries=0
  for entry in $MASTERS; do
    until replication "${entry#*=}" | grep -q '^slave.*port=6379,state=online'; do
      tries=$((tries + 1))
      [ "$tries" -lt 25 ] || return 0
      sleep 0.2
    done
  done
}

watched() {
  grep -q "^sentinel monitor $1 " "$CONF"
}

# The number of sets may have changed: add and remove them to match MASTERS, and keep Sentinel's state of the others.
adjust_masters() {
  known=$(sed -n 's/^sentinel monitor \([^ ]*\) .*/\1/p' "$CONF")
  for set in $known; do
    case " $MASTERS" in *" $set="*) ;; *) sed -i "/^sentinel [a-z-]* $set /d" "$CONF" ;; esac
  done
  for entry in $MASTERS; do
    watched "${entry%%=*}" || master "${entry%%=*}" "${entry#*=}" >>"$CONF"
  done
}

# Sentinel never forgets a replica. It would look up the name of a removed one every second, and do nothing else meanwhile.
forget_removed_replicas() {
  known=$(sed -n 's/^sentinel known-replica [^ ]* \([^ ]*\) .*/\1/p' "$CONF")
  for host in $known; do
    case "$MASTERS $REPLICAS " in *"=$host "*) ;; *) sed -i "/^sentinel known-replica [^ ]* $host /d" "$CONF" ;; esac
  done
}

# All names are full names. That of a missing pod must not also be tried in every search domain.
export LOCALDOMAIN=
umask 077
mkdir -p "$DATA"
PASSWORD=$(cat "$SECRETS/redis-password")
if [ -s "$CONF" ]; then
  echo "start.sh: $INSTANCE keeps its configuration"
  adjust_masters
  [ -z "${REPLICAS-}" ] || forget_removed_replicas
  sed -i "s/^bind .*/bind $ADDRESS ${EXTRA_BIND:-}/; s/^bind-source-addr .*/bind-source-addr $ADDRESS/
    s/^sentinel announce-ip .*/sentinel announce-ip $ADDRESS/
    /^port 0$/d; /^tls-/d; /^requirepass /d; /^user default /d; /^sentinel client-reconfig-script /d" "$CONF"
  {
    secured
    demote
  } >>"$CONF"
else
  echo "start.sh: $INSTANCE watches $MASTERS"
  render >"$CONF.new"
  mv "$CONF.new" "$CONF"
  wait_for_replicas
fi
# Sentinel reads its certificate only at start, so the Sentinels restart one after the other.
[ -z "${TRUSTED_CA-}" ] || "$FILES/on-renewal.sh" sh -c "sleep $((${INSTANCE##*-} * 8)); kill $$" &
exec "${REDIS_SERVER:-redis-server}" "$CONF" --sentinel
