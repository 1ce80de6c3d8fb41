#!/usr/bin/env bash
# Runs one Prometheus, and exporters for the servers that have no metrics of their own.
# Debian packages: prometheus prometheus-postgres-exporter prometheus-redis-exporter prometheus-blackbox-exporter prometheus-node-exporter
#
# Environment: INSTANCE ADDRESS PORT DATA SECRETS TLS FILES (docs/reference/configuration.md), and the instances of
# each watched component in the form of PEERS: VAULT_SERVERS, POSTGRESQL_SERVERS, ...; RETENTION (2d); EXPORTERS
# (127.0.0.1): the exporters' address, which only this Prometheus uses.
set -euo pipefail
umask 077
mkdir -p "$DATA"
cd "$DATA"
EXPORTERS=${EXPORTERS:-127.0.0.1}
# They sleep between scrapes, and a thread for each core costs more than it saves. Their heaps are small, so with Go's
# default they would collect garbage after almost every scrape.
export GOMAXPROCS=1 GOGC=200
echo 5000000 2>/dev/null >/proc/self/timerslack_ns || true # as in vault/start.sh

# job NAME PORT [SETTING...]: the instances of a component, each by its own name; a setting is a line of YAML.
job() {
  local component=$1 place=$2 list=${1^^}_SERVERS server
  shift 2
  echo "  - job_name: $component"
  (($# == 0)) || printf '    %s\n' "$@"
  if [[ ${!list:-} == "$component="* ]]; then # one name for all its servers, whose number may change
    list=${!list}
    echo "    dns_sd_configs: [{names: ['${list#*=}'], type: A, port: $place}]"
    return
  fi
  echo "    static_configs:"
  for server in ${!list:-}; do
    echo "      - {targets: ['${server#*=}:$place'], labels: {instance: ${server%%=*}}}"
  done
}

# by_exporter PORT [SCHEME]: relabelling that asks an exporter for a server instead of the server itself.
by_exporter() {
  echo "relabel_configs: [{source_labels: [__address__], target_label: __param_target, replacement: '${2:-}\$1'},
      {target_label: __address__, replacement: '$EXPORTERS:$1'}]"
}

configuration() {
  cat <<YAML
global: {scrape_interval: 5s, scrape_timeout: 4s, evaluation_interval: 5s}
rule_files: ['$FILES/rules.yml']
alerting:
  alertmanagers:
    - static_configs:
YAML
  for server in ${ALERTMANAGER_SERVERS:-}; do
    echo "        - {targets: ['${server#*=}:9093']}"
  done
  echo "scrape_configs:"
  job vault 8200 "scheme: https" "tls_config: {ca_file: '$TLS/ca.crt'}" "metrics_path: /v1/sys/metrics" \
    "params: {format: [prometheus]}"
  # The alerts on these three wait for minutes.
  job edge 8404 "scrape_interval: 20s"
  job identity 8080 "scrape_interval: 20s" "metrics_path: /debug/metrics" \
    ${TRUSTED_CA:+"scheme: https" "tls_config: {ca_file: '$TRUSTED_CA', server_name: identity}"}
  job eventrelay 9464 "scrape_interval: 20s"
  job canary 9465 "scrape_interval: 15s"
  job certificates 9466 "scrape_interval: 1m"
  job redis 6379 "metrics_path: /scrape" "$(by_exporter 9121 "$REDIS://")"
  job sentinel 26379 "scrape_interval: 10s" "metrics_path: /scrape" "$(by_exporter 9121 "$REDIS://")"
  echo "  - job_name: postgresql"
  echo "    static_configs:"
  local number=0
  for server in ${POSTGRESQL_SERVERS:-}; do
    echo "      - {targets: ['$EXPORTERS:$((9187 + number))'], labels: {instance: ${server%%=*}}}"
    number=$((number + 1))
  done
  # Only the file system with the servers' data.
  echo "  - job_name: disk
    scrape_interval: 30s
    static_configs: [{targets: ['$EXPORTERS:9100'], labels: {instance: $INSTANCE}}]
    metric_relabel_configs: [{source_labels: [mountpoint], regex: '$(df --output=target . | tail -n 1)|', action: keep}]"
  local probe=("metrics_path: /probe" "params: {module: [tls]}" "scrape_interval: 1m" "$(by_exporter 9115)")
  ends vault 8200 "${probe[@]}"
  ends edge 443 "${probe[@]}"
  [[ -z ${BACKUP_SERVERS:-} ]] || job backup 5432 "scrape_interval: 15s" "metrics_path: /probe" "params: {module: [open]}" "$(by_exporter 9115)"
}

# A job that only checks when a component's certificates expire, with a name of its own.
ends() { job "$@" | sed "1s/: .*/: certificates-$1/"; }

# The address and password of each server with one, as the exporter of Redis reads them.
redis_passwords() {
  local password server sentinel comma=''
  password=$(sed 's/[\\"]/\\&/g' "$SECRETS/redis-password")
  echo "{"
  for server in ${REDIS_SERVERS:-}; do
    echo "$comma\"$REDIS://${server#*=}:6379\": \"$password\""
    comma=,
  done
  for sentinel in ${SENTINEL_AUTH:+${SENTINEL_SERVERS:-}}; do
    echo "$comma\"$REDIS://${sentinel#*=}:26379\": \"$password\""
    comma=,
  done
  echo "}"
}

# Print the options that switch off all collectors but two, whose metrics every version has. The others differ from version
# to version, and the exporter exits if an option names one that it lacks.
unused_collectors() {
  prometheus-postgres-exporter --help 2>&1 | sed -nE 's/^ *--(\[no-\])?(collector\.[a-z_]+) .*/--no-\2/p' |
    grep -vxE -e '--no-collector\.(locks|stat_database)'
}

start_exporters() {
  local number=0 server libpq=sslmode=disable unused
  [[ -z ${TRUSTED_CA-} ]] || libpq="sslmode=verify-full&sslrootcert=$TRUSTED_CA"
  redis_passwords >redis-passwords.json
  GOGC=600 prometheus-redis-exporter -redis.addr= -config-command=- -redis.password-file=redis-passwords.json \
    ${TRUSTED_CA:+-tls-ca-cert-file="$TRUSTED_CA"} \
    -web.listen-address="$EXPORTERS:9121" &
  prometheus-node-exporter --collector.disable-defaults --collector.filesystem --log.level=error \
    --web.listen-address="$EXPORTERS:9100" &
  sed "s|\${CA}|$TLS/ca.crt|" "$FILES/blackbox.yml" >blackbox.yml
  prometheus-blackbox-exporter --config.file=blackbox.yml --web.listen-address="$EXPORTERS:9115" &
  cat "$FILES/queries.yml" ${BACKUP_SERVERS:+"$FILES/backups.yml"} >queries.yml
  mapfile -t unused < <(unused_collectors)
  for server in ${POSTGRESQL_SERVERS:-}; do
    DATA_SOURCE_URI="${server#*=}:5432/postgres?$libpq&connect_timeout=2" DATA_SOURCE_USER=pgpool \
      DATA_SOURCE_PASS_FILE="$SECRETS/pgpool-password" prometheus-postgres-exporter --disable-settings-metrics \
      "${unused[@]}" --extend.query-path=queries.yml --web.listen-address="$EXPORTERS:$((9187 + number))" &
    number=$((number + 1))
  done
}

stop_all() {
  trap '' TERM INT
  # shellcheck disable=SC2046 # one word per process
  kill $(jobs -p) 2>/dev/null || true
  wait
  exit "${1:-0}"
}

REDIS=redis${TRUSTED_CA:+s} # the scheme of its addresses
trap stop_all TERM INT
configuration >prometheus.yml
start_exporters
GOGC=100 prometheus --config.file=prometheus.yml --storage.tsdb.path=tsdb --storage.tsdb.retention.time="${RETENTION:-2d}" \
  --web.listen-address="$ADDRESS:$PORT" --log.level=warn &
wait -n || true
echo "start.sh: a process of $INSTANCE ended"
stop_all 1
