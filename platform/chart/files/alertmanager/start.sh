#!/bin/sh
# Runs one Alertmanager. The instances tell each other what they have sent, so that every alert is sent once.
# Debian packages: prometheus-alertmanager
#
# Environment: INSTANCE ADDRESS PORT PEERS DATA (docs/reference/configuration.md); RECEIVER_SERVERS: the servers that store the alerts, in the
# form of PEERS; ALERT_WEBHOOK: a URL of your own that also gets them (`localhost` is this server).
set -eu
umask 077
mkdir -p "$DATA"
cd "$DATA"

webhook() { echo "      - {url: \"$(printf %s "$1" | sed 's/[\\"]/\\&/g')\", send_resolved: true}"; }

{
  # A cause silences its consequences. peer-timeout below must be less than group_interval: otherwise a late peer sends
  # "firing" again after "resolved".
  cat <<'YAML'
route:
  receiver: all
  group_by: [alertname, instance]
  group_wait: 1s
  group_interval: 10s
  repeat_interval: 4h
inhibit_rules:
  - source_matchers: [severity="critical"]
    target_matchers: [severity="warning"]
    equal: [component]
  - source_matchers: [severity="critical", component=~"postgresql|redis"]
    target_matchers: [severity="warning", component=~"eventrelay|identity|frontend"]
  - source_matchers: [alertname="VaultSealed"]
    target_matchers: [alertname="VaultUnsealed"]
    equal: [instance]
receivers:
  - name: all
    webhook_configs:
YAML
  for server in ${RECEIVER_SERVERS:-}; do webhook "http://${server#*=}:9099/"; done
  if [ -n "${ALERT_WEBHOOK:-}" ]; then webhook "$ALERT_WEBHOOK"; fi
} >alertmanager.yml

set -- --config.file=alertmanager.yml --storage.path=. --web.listen-address="$ADDRESS:$PORT" --log.level=warn \
  --cluster.listen-address="$ADDRESS:9094" --cluster.peer-timeout=3s
for peer in $PEERS; do set -- "$@" --cluster.peer="${peer#*=}:9094"; done
export GOMAXPROCS=1
echo 5000000 2>/dev/null >/proc/self/timerslack_ns || true # as in vault/start.sh
exec prometheus-alertmanager "$@"
