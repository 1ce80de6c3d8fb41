#!/bin/sh
# Makes an old master follow the new one as soon as the Sentinels have changed it. Sentinel itself would wait 8 s (four
# PUBLISH periods), and the new master has no replica until then.
#
# Sentinel runs it: demote.sh SET leader|observer start OLD-ADDRESS PORT NEW-ADDRESS PORT. Every Sentinel does so when it
# learns of the change, even one that was cut off with the old master. The one that led the failover retries for 50 s, in
# case the old master is frozen or down: Sentinel kills a script after 60 s, and runs it again later.
# Environment: as start.sh.
set -eu
SET=$1 PART=$2 OLD=$4 NEW=$6

# ask COMMANDS: the old master's answers; the password goes through stdin.
ask() {
  {
    printf 'AUTH "%s"\n' "$(cat "$SECRETS/redis-password")"
    printf '%s\n' "$1"
  } | timeout 2 redis-cli -h "$OLD" -p 6379 2>/dev/null
}

# This script may run late, when another server leads: perhaps the one that it would demote.
still_leads() {
  [ "$("$FILES/ask-sentinel.sh" 2 "$ADDRESS" "SENTINEL GET-MASTER-ADDR-BY-NAME $SET" | head -n 1)" = "$NEW" ]
}

deadline=$(($(date +%s) + 50))
while still_leads; do
  case $(ask "INFO replication") in
  *role:slave*) exit 0 ;;
  *role:master*)
    # The same commands as Sentinel's. A master that has written alone refuses them (redis/lease.pl).
    ask "MULTI
REPLICAOF $NEW 6379
CONFIG REWRITE
CLIENT KILL TYPE normal SKIPME yes
CLIENT KILL TYPE pubsub
EXEC" | grep -q EXECABORT || echo "demote.sh: $INSTANCE has $OLD follow $NEW, the new master of $SET"
    ;;
  esac
  [ "$PART" = leader ] && [ "$(date +%s)" -lt "$deadline" ] || exit 0
  sleep 1
done
