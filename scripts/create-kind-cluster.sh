#!/usr/bin/env bash
# Creates the kind cluster for BlinkChamber (see platform/kind/README.md).
exec "$(dirname "${BASH_SOURCE[0]}")/../platform/kind/create.sh" "$@"
