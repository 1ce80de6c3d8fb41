#!/bin/sh
# Runs one OpenBao or Vault server: renders its own settings into $DATA/instance.hcl and starts it.
#
# Environment: INSTANCE ADDRESS PEERS DATA SECRETS FILES TLS (docs/reference/configuration.md), RUN_AS, BAO (the server's binary),
# VAULT_PRODUCT (openbao or vault), VAULT_AUTO_UNSEAL (true: unseals itself with $SECRETS/seal-key; false: Shamir shares),
# VAULT_PERFORMANCE_MULTIPLIER (1), VAULT_LOG_LEVEL (info), VAULT_AUDIT_MAX_MB (rotate.sh).
set -eu

SPARE=${DATA%/*}/tmp # for the second audit log; in a pod this is /tmp, which is not on the data volume

if [ "$(id -u)" = 0 ] && [ "${RUN_AS:-root}" != root ]; then
  mkdir -p "$DATA"
  chown -R "$RUN_AS" "$DATA"
  [ -d "$SPARE" ] || install -d -m 700 -o "$RUN_AS" "$SPARE"
  exec setpriv --reuid "$RUN_AS" --regid "$(id -g "$RUN_AS")" --init-groups "$0" "$@"
fi

fail() {
  echo "start.sh: $*" >&2
  exit 1
}

# This node's address for the others: on Kubernetes a DNS name that outlives the pod's address, because Raft stores it
# as the server's address.
announced() {
  for peer in $PEERS; do
    [ "${peer%%=*}" = "$INSTANCE" ] && echo "${peer#*=}" && return
  done
  fail "PEERS does not name $INSTANCE"
}

# Every peer, not only the first: otherwise a node that returns while the first is down could not join. This is harmless
# in a new cluster, which has no leader to join.
retry_join() {
  for peer in $PEERS; do
    [ "${peer%%=*}" = "$INSTANCE" ] && continue
    cat <<HCL
  retry_join {
    leader_api_addr = "https://${peer#*=}:8200"
    leader_ca_cert_file = "$TLS/ca.crt"
  }
HCL
  done
}

seal() {
  [ "${VAULT_AUTO_UNSEAL:-true}" = true ] || return 0
  [ -r "$SECRETS/seal-key" ] || fail "$(id -un) cannot read $SECRETS/seal-key"
  [ "${VAULT_PRODUCT:-openbao}" = openbao ] || return 0 # kms.py adds Vault's seal
  cat <<HCL
seal "static" {
  current_key_id = "1"
  current_key = "file://$SECRETS/seal-key"
}
HCL
}

render() {
  cat <<HCL
api_addr = "https://$1:8200"
cluster_addr = "https://$1:8201"

listener "tcp" {
  address = "$ADDRESS:8200"
  cluster_address = "$ADDRESS:8201"
  tls_cert_file = "$TLS/tls.crt"
  tls_key_file = "$TLS/tls.key"
  telemetry {
    unauthenticated_metrics_access = true
  }
}

storage "raft" {
  path = "$DATA/raft"
  node_id = "$INSTANCE"
  # Heartbeat, election and lease timeouts are 1 s, 1 s and 0.5 s times this.
  performance_multiplier = ${VAULT_PERFORMANCE_MULTIPLIER:-1}
  # How soon a node that has caught up votes again; the defaults (10 s) leave only two voters for too long.
  autopilot_reconcile_interval = "1s"
  autopilot_update_interval = "500ms"
$(retry_join)
}
$(seal)
HCL
}

umask 077
mkdir -p "$DATA/raft" "$SPARE"
SPARE_LOG=$SPARE/audit-$INSTANCE.log
: >>"$SPARE_LOG"
ln -sf "$SPARE_LOG" "$DATA/audit-spare.log"
SELF=$(announced)
render "$SELF" >"$DATA/instance.hcl"

set -- "${BAO:-bao}"
if [ "${VAULT_PRODUCT:-openbao}" = vault ]; then
  set -- "${BAO:-vault}"
  [ "${VAULT_AUTO_UNSEAL:-true}" != true ] || set -- /usr/bin/python3 "$FILES/kms.py" "$@"
  # With Raft, Vault refuses to start unless mlock is set explicitly. OpenBao never locks its memory.
  export VAULT_DISABLE_MLOCK=true GOMEMLIMIT="${GOMEMLIMIT:-256MiB}"
  : >>"$DATA/audit.log" # Vault creates it only when it leads
fi

# Limits for a small machine: without them, every server keeps a heap for all cores of the host. Garbage is collected
# only near the memory limit.
export GOMAXPROCS="${GOMAXPROCS:-2}" GOMEMLIMIT="${GOMEMLIMIT:-96MiB}" GOGC="${GOGC:-400}"
# After each of Raft's frequent wake-ups, Go's runtime polls every 20 microseconds. Timers that may be 2 ms late make that
# rare, which saves a third of an idle server's CPU. The server inherits the setting.
echo 2000000 2>/dev/null >/proc/self/timerslack_ns || true
export HOME="$DATA"
# The audit files of server.hcl are relative: see there.
cd "$DATA"
echo "start.sh: $INSTANCE on $ADDRESS, known as $SELF, auto-unseal ${VAULT_AUTO_UNSEAL:-true}"

trap 'AGAIN=no; kill -TERM "$SERVER" 2>/dev/null' TERM INT
# To hand over, a leader shuts down cleanly, so that another one leads immediately, and restarts as a standby.
trap 'AGAIN=yes; kill -TERM "$SERVER" 2>/dev/null' USR1
# A server reloads its certificate on SIGHUP, even if it is sealed.
trap 'kill -HUP "$SERVER" 2>/dev/null' HUP
"$FILES/on-renewal.sh" kill -HUP $$ &
"$FILES/rotate.sh" $$ "$DATA/audit.log" "$SPARE_LOG" &
AGAIN=yes
while [ "$AGAIN" = yes ]; do
  AGAIN=no
  "$@" server -config="$FILES/server.hcl" -config="$DATA/instance.hcl" -log-level="${VAULT_LOG_LEVEL:-info}" &
  SERVER=$!
  # A signal interrupts `wait`, not the server.
  while :; do
    wait "$SERVER" && code=0 || code=$?
    kill -0 "$SERVER" 2>/dev/null || break
  done
done
exit "$code"
