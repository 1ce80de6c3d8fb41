#!/usr/bin/env bash
# Makes room for kind on a runner that GitHub hosts, which guarantees only 14 GB, by deleting preinstalled SDKs.
# On any other machine, including a self-hosted runner, it does nothing.
set -euo pipefail
[[ ${RUNNER_ENVIRONMENT:-} == github-hosted ]] || exit 0
sudo rm -rf /usr/local/lib/android /usr/local/.ghcup /usr/share/{dotnet,swift} /opt/hostedtoolcache/CodeQL
df -h /
