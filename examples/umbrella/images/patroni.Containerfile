# Debian's Patroni, on Debian's PostgreSQL.
# Base: postgresql
ARG BASE
FROM ${BASE}
USER root
RUN apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends patroni python3-etcd \
 && apt-get clean && rm -rf /var/lib/apt/lists/* /etc/patroni \
 && install -d -o postgres -g postgres /run/postgresql
ENV LANG=C.UTF-8
USER 10001:10001
