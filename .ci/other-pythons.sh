#!/usr/bin/env bash
# Tests one of the other Pythons that docs/tested.md names. The rest of CI runs on the oldest, Debian 12's.
#
#   other-pythons.sh check [VERSION]    the agents' TLS handshake, and a third of the other tests of `make check`
#   other-pythons.sh round [VERSION]    one real round on a small local platform; needs root or sudo
#
# More would take CI beyond its 40 minutes, so the commit's hash chooses the tests, and by default the version.
# Needs micromamba. All that it makes is gone at the end, except reports and the caches of micromamba, pip and uv.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

# Ubuntu 24.04's, which compiles some comprehensions wrongly, and the newest.
VERSIONS=(3.12.3 3.15)
number=$((16#$(git rev-parse --short=7 HEAD)))
version=${2:-${VERSIONS[number % ${#VERSIONS[@]}]}}

case ${1:-} in
check)
  export CHAOSBLINK_NO_SKIPS=tests/injection/test_handshake.py
  left_out=$(git ls-files 'tests/*/test_*.py' | awk -v share=$((number % 3)) '
    /test_lint\.py/ || (NR % 3 != share && !/test_handshake\.py/) { printf "--ignore=%s ", $0 }')
  goal=(check "OPTIONS=$left_out")
  ;;
round)
  # `make test` judges the times.
  export CHAOSBLINK_LAST_WATCH=0
  options="--name other-python --experiment postgresql-primary-kill --confirm --slow-machine"
  options+=" --set monitoring.enabled=false,backup.enabled=false,mail.enabled=false,storage.enabled=false"
  goal=(chaos ROUNDS=1 "OPTIONS=$options")
  ;;
*) echo "usage: .ci/other-pythons.sh check | round [VERSION]" >&2 && exit 2 ;;
esac
command -v micromamba >/dev/null || { echo "other-pythons.sh: put micromamba on PATH" >&2 && exit 2; }

folder=$(mktemp --directory)
trap 'rm -rf "$folder"' EXIT
chmod 755 "$folder" # some servers run as other users
if [[ $1 == check ]]; then
  # Keep bytecode out of the checkout, which .ci/run copies meanwhile.
  export TOX_OVERRIDE=testenv:check.set_env+=PYTHONPYCACHEPREFIX=$folder/bytecode
fi

echo "to repeat this on this commit: .ci/other-pythons.sh $1 $version"
micromamba create --quiet --yes --override-channels --channel conda-forge --prefix "$folder/python" "python=$version"
TOX_WORK_DIR=$folder/tox make --silent PYTHON="$folder/python/bin/python" VENV="$folder/venv" "${goal[@]}"
# Fail if tox has chosen another Python.
"$folder/tox/${goal[0]}/bin/python" --version | grep --fixed-strings "Python $version"
