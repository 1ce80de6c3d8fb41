#!/usr/bin/env bash
# Runs the uv that `make` installed, in the checkout, with the package index that pip uses here (toxfile.py).
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
programs=${VENV:-.venv}/bin
exec "$programs/python" -c 'import os, sys, toxfile; os.execv(sys.argv[1], sys.argv[1:])' "$programs/uv" --quiet "$@"
