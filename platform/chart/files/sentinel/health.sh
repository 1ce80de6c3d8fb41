#!/bin/sh
# Exit 0 when this Sentinel answers and has a quorum of connected Sentinels for every master.
# Environment: ADDRESS MASTERS (set-1=address ...).
set -eu
# shellcheck disable=SC2086  # one word per master
set -- $MASTERS
with_quorum=$(for entry; do echo "SENTINEL CKQUORUM ${entry%%=*}"; done |
  timeout 4 redis-cli -h "$ADDRESS" -p 26379 | grep -c '^OK ')
[ "$with_quorum" = $# ]
