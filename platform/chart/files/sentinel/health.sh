#!/bin/sh
# Exit 0 when this Sentinel answers and has a quorum of connected Sentinels for every master.
# Environment: ADDRESS FILES MASTERS (set-1=address ...), and that of ask-sentinel.sh.
set -eu
# shellcheck disable=SC2086  # one word per master
set -- $MASTERS
questions=$(for entry; do echo "SENTINEL CKQUORUM ${entry%%=*}"; done)
with_quorum=$("$FILES/ask-sentinel.sh" 4 "$ADDRESS" "$questions" | grep -c '^OK ')
[ "$with_quorum" = $# ]
