#!/bin/sh
# Runs the server that renews all certificates; on SIGUSR1 it also replaces their CA.
#
# Environment: ADDRESS PORT DATA SECRETS TLS (docs/reference/configuration.md), VAULT_SERVERS: sign the certificates, in the form of PEERS;
# CERTIFICATE_HOURS: how long a certificate is valid (24); PYTHON (python3), which has this project.
set -eu
umask 077
mkdir -p "$DATA"
cd "$DATA"
exec "${PYTHON:-python3}" -m blinkchamber.servers.certificates
