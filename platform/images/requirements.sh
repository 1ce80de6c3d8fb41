#!/usr/bin/env bash
# Prints what the whole product needs to be built and run, as pip's requirements. The suite's base image depends on this
# list only, so that it stays valid when anything else in a pyproject.toml changes.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
engine=chaosblink
[[ -d $engine ]] || engine=.. # in an installed package, this folder is chaosblink/data
{
  sed -n 's/^requires = \["\(.*\)"\]$/\1/p' pyproject.toml
  sed -n '/^dependencies = \[$/,/^\]$/ s/^ *"\([^"]*\)",.*/\1/p' "$engine/pyproject.toml" platform/*/pyproject.toml
} | LC_ALL=C sort -u
