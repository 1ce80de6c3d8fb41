#!/usr/bin/env bash
# Deletes the kind cluster with its containers, networks and mounts.
exec "$(dirname "${BASH_SOURCE[0]}")/../platform/kind/delete.sh" "$@"
