#!/bin/sh
# Lets a replica replace a master that wrote alone and is gone for good. Those writes are lost. It clears the Sentinels'
# record (see lease.pl), which a master that is still alive writes again. Environment: as start.sh.
set -eu
# shellcheck source=/dev/null
. "$FILES/peers.sh"

left=$(majority)
for sentinel in $SENTINELS; do
  answer=$("$FILES/ask-sentinel.sh" 2 "${sentinel#*=}" "SENTINEL SET set-$SET parallel-syncs 1") || true
  [ "$answer" != OK ] || left=$((left - 1))
done
if [ "$left" -gt 0 ]; then
  echo "accept-loss.sh: no majority of the Sentinels answers: start them, and try again" >&2
  exit 1
fi
echo "accept-loss.sh: a replica may now lead set $SET; the writes that its master took alone are lost"
