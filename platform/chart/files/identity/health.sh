#!/bin/sh
# Exit 0 when this node is ready, which needs its database and its REST gateway. Environment: ADDRESS PORT TRUSTED_CA.
set -eu
node="http${TRUSTED_CA:+s}://$ADDRESS:${PORT:-8080}"
exec curl -fsS --fail-early -m 2 ${TRUSTED_CA:+--cacert "$TRUSTED_CA"} "$node/debug/ready" "$node/healthz" >/dev/null
