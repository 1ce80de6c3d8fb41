#!/bin/sh
# A maintenance for `./run.sh watch`: takes each server down for 20 s, as for an upgrade of its machine.
# With the argument `careless`, it neither hands over nor lets a server shut down.
set -eu
engine=${ENGINE:-docker}
members() { "$engine" exec "patroni-$server" patronictl -c /etc/patroni.yaml list -f tsv; }
until_all_run() { until ENGINE=$engine "$(dirname "$0")/is-redundant.sh"; do sleep 2; done; }

for server in db3 db2 db1; do
  grace=30
  if [ "${1:-}" = careless ]; then
    grace=0
  elif members | grep -q "$server.*Leader"; then
    echo "$server hands over"
    "$engine" exec "patroni-$server" patronictl -c /etc/patroni.yaml switchover --force >/dev/null
    until_all_run
  fi
  echo "stopping $server"
  "$engine" stop --time "$grace" "patroni-$server" >/dev/null
  sleep 20
  echo "starting $server"
  "$engine" start "patroni-$server" >/dev/null
  until "$engine" exec "patroni-$server" pg_isready --quiet --host localhost; do sleep 2; done
  until_all_run
done
