#!/usr/bin/env bash
# Restores the newest copy of every Redis set into separate servers, prints `ready`, and removes them when its
# standard input ends. Set 1 listens at ADDRESS, port 6550, each further set at the next port, with the cluster's password.
#
#   drill-redis.sh [TIME]    the copies that were newest at that time
#
# Environment: as start.sh.
set -euo pipefail
# shellcheck source=platform/chart/files/backup/settings.sh
source "$FILES/settings.sh"
as_owner "$@"

remove() {
  trap '' TERM INT
  # shellcheck disable=SC2046 # one word per process; one that has just been started may miss any other signal
  { kill -KILL $(jobs -p) && wait; } 2>/dev/null
  rm -rf "$RESTORED-redis"
}

ask() { REDISCLI_AUTH=$(<"$SECRETS/redis-password") redis-cli -h "$ADDRESS" -p "$1" "${@:2}"; }

# serve NUMBER TIME: a server of one set; it writes nothing.
serve() {
  local home=$RESTORED-redis/$1 port=$((RESTORED_REDIS_PORT + $1 - 1))
  mkdir -p "$home"
  newest "redis-$1" "$home/dump.rdb" "$2"
  redis-server - >"$home/log" <<CONF &
bind $ADDRESS
port $port
$("$FILES/redis-tls.sh" "$port")
dir $home
save ""
requirepass $(<"$SECRETS/redis-password")
CONF
}

take_turn drill redis
trap remove EXIT
remove
began=$(milliseconds)
sets=$(redis_sets)
for ((number = 1; number <= sets; number++)); do serve "$number" "${1:-}"; done
for ((number = 1; number <= sets; number++)); do
  until [[ $(ask $((RESTORED_REDIS_PORT + number - 1)) ping 2>/dev/null) == PONG ]]; do
    kill -0 "$(jobs -p "%$number")" || { tail -n 5 "$RESTORED-redis/$number/log" >&2 && exit 1; }
    sleep 0.1
  done
done
took=$(($(milliseconds) - began))
log "$sets Redis sets restored within $took ms"
echo "ready $took"
cat >/dev/null
