# Adds HashiCorp Vault to an image, with Python for the KMS stand-in.
# The licence is BUSL-1.1: add its text before you pass this image on.
ARG BASE
FROM ${BASE}
USER root
RUN apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends python3 \
 && apt-get clean && rm -rf /var/lib/apt/lists/*
# HashiCorp's chart starts Vault through this script.
RUN printf '#!/bin/sh\nexec "$@"\n' >/usr/local/bin/docker-entrypoint.sh && chmod 755 /usr/local/bin/docker-entrypoint.sh
COPY vault /usr/local/bin/vault
USER 10001:10001
