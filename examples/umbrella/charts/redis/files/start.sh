#!/bin/bash
# start.sh server|sentinel: completes the configuration with the password and the master's address, and starts.
set -euo pipefail
umask 077
export REDISCLI_AUTH=$REDIS_PASSWORD

# Prints the master that a Sentinel names. Without any Sentinel, the first pod leads.
find_master() {
  local peer
  for peer in $(getent ahostsv4 "$PEERS." | awk '/STREAM/ {print $1}'); do
    timeout 2 redis-cli -h "$peer" -p 26379 sentinel get-master-addr-by-name mymaster | grep -m1 '^[0-9]*\.' && return
  done
  getent ahostsv4 "${HOSTNAME%-*}-0.$PEERS." | awk '/STREAM/ {print $1}'
}
until master=$(find_master); do sleep 1; done

if [[ $1 == server ]]; then
  cat /etc/redis/redis.conf - >/tmp/redis.conf <<CONF
requirepass $REDIS_PASSWORD
masterauth $REDIS_PASSWORD
CONF
  [[ $master == "$POD_IP" ]] || echo "replicaof $master 6379" >>/tmp/redis.conf
  exec redis-server /tmp/redis.conf
fi

# With the same id, a new pod replaces its predecessor in the other Sentinels' lists.
cat <(sed "s/MASTER/$master/" /etc/redis/sentinel.conf) - >/tmp/sentinel.conf <<CONF
requirepass $REDIS_PASSWORD
sentinel auth-pass mymaster $REDIS_PASSWORD
sentinel myid $(sha1sum <<<"$HOSTNAME" | cut -c1-40)
CONF
exec redis-server /tmp/sentinel.conf --sentinel
