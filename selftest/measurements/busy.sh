#!/usr/bin/env bash
# Runs a command while another program saturates every core for 20 s of every 60 s: `selftest/measurements/busy.sh make chaos`.
set -euo pipefail
(($#)) || { echo "usage: selftest/measurements/busy.sh COMMAND..." >&2 && exit 2; }

# Each loop has its own session, as another user's program would, and ends with this script.
for _ in $(seq "$(nproc)"); do
  # shellcheck disable=SC2016 # the inner shell's own variable
  setsid setpriv --pdeathsig KILL bash -c 'while :; do ((SECONDS % 60 >= 40)) || sleep 1; done' &
done
"$@"
