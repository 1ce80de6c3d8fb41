#!/bin/sh
# Succeeds if Patroni lists all three servers and both standbys stream. ENGINE chooses docker or podman.
# Patroni 3.0 calls a standby "running" before it streams, so the servers are asked too.
set -eu
engine=${ENGINE:-docker}
members() { "$engine" exec patroni-db1 patronictl -c /etc/patroni.yaml list -f tsv; }
senders() {
  for server in db1 db2 db3; do
    "$engine" exec "patroni-$server" psql -U postgres -Atc 'SELECT state FROM pg_stat_replication' || true
  done
}
[ "$(members 2>/dev/null | grep -cE 'running|streaming')" = 3 ] && [ "$(senders 2>/dev/null | grep -c streaming)" = 2 ]
