#!/bin/sh
# Runs the canary, which performs a complete login whenever Prometheus scrapes it.
#
# Environment: ADDRESS PORT DATA SECRETS TLS (docs/reference/configuration.md), EDGE_SERVERS: where it logs in, in the form of
# PEERS; PYTHON (python3), which has this project.
set -eu
umask 077
mkdir -p "$DATA"
cd "$DATA"
exec "${PYTHON:-python3}" -m blinkchamber.servers.canary
