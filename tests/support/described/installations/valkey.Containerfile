# Valkey and its Sentinel, which are one program. The context has them as a conda environment.
# Base: base
ARG BASE
FROM ${BASE}
COPY valkey /opt/valkey
ENV PATH=$PATH:/opt/valkey/bin
