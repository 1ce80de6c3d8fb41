#!/usr/bin/env bash
# Deploys BlinkChamber on a Kubernetes cluster: install | upgrade | fit | rollback | uninstall | status | test; see --help.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
# Use the first environment with chaosblink. In an installed package, this script is in the environment's
# lib/python3.N/site-packages/chaosblink/data.
for python in "$root"/.tox/*/bin/python "$root/.venv/bin/python" "$root/../../../../../bin/python" python3; do
  if "$python" -c 'import blinkchamber, kubernetes' 2>/dev/null; then
    exec "$python" -m blinkchamber.cli.deploy "$@"
  fi
done
echo "no Python has chaosblink: python3 -m venv .venv && .venv/bin/pip install -e ." >&2
exit 2
