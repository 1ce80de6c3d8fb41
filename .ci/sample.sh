#!/usr/bin/env bash
# Runs three long tests and plants three defects, so that what breaks is noticed before the next night.
#
#   sample.sh [NUMBER]    the number chooses them; by default it is the commit's hash
#
# Run `make test` first.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
PATH=$PWD/.tox/tests/bin:$PATH

number=${1:-$((16#$(git rev-parse --short=7 HEAD)))}
echo "to repeat this: .ci/sample.sh $number"
three() {
  shuf --head-count=3 --random-source=<(python -c "import random, sys; sys.stdout.buffer.write(random.Random($number).randbytes(999))")
}

# These folders need a platform, a cluster or further servers, which would take too long.
left_out=(':!tests/'{accuracy,blinkchamber/own_chart,blinkchamber/running,platforms/hosts,products})
files=$(git grep -l 'mark\.long' 'tests/*/test_*.py' "${left_out[@]}" | three)
# shellcheck disable=SC2086  # one word per file
chosen=$(pytest $files -m 'long and not kind' --collect-only --verbosity=-1 | grep :: | three)
mapfile -t tests <<<"$chosen"
pytest "${tests[@]}" -v --timeout 900
python -m selftest.defects --sample "$number"
