# Debian's PgBouncer.
# Base: base
ARG BASE
FROM ${BASE}
USER root
RUN apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends pgbouncer \
 && apt-get clean && rm -rf /var/lib/apt/lists/*
USER 10001:10001
