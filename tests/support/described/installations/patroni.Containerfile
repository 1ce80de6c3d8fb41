# Patroni from PyPI, on Debian's PostgreSQL.
# Base: postgresql
ARG BASE
FROM ${BASE}
USER root
RUN apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends python3 python3-venv \
 && apt-get clean && rm -rf /var/lib/apt/lists/* \
 && python3 -m venv /opt/venv \
 && PIP_CERT=/etc/ssl/certs/ca-certificates.crt /opt/venv/bin/pip install --no-cache-dir \
      'patroni[kubernetes,psycopg2-binary]==4.1.*' \
 && install -d -o postgres -g postgres /run/postgresql
ENV PATH=/opt/venv/bin:$PATH LANG=C.UTF-8 HOME=/tmp
USER 10001:10001
