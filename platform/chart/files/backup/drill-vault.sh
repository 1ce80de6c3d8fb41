#!/usr/bin/env bash
# Restores the newest copy of Vault into a fresh server, logs in there, says `ready`, and removes the server when its
# standard input ends. It listens at ADDRESS, port 6544, with the policies, logins and secrets of the cluster.
#
#   drill-vault.sh [TIME]    the copy that was newest at that time
#
# Environment: as start.sh, VAULT_PRODUCT (openbao),
# VAULT_AUTO_UNSEAL (true). Needs Vault's seal key: a copy cannot be read without it. With false,
# Vault is unsealed by hand, and its shares are not here. Then only the copy's checksums are verified.
set -euo pipefail
# shellcheck source=platform/chart/files/backup/settings.sh
source "$FILES/settings.sh"
as_owner "$@"

HOME=$RESTORED-vault
NAME=vault.blinkchamber.test
WITHIN_S=60

remove() {
  trap '' TERM INT
  # shellcheck disable=SC2046 # one word per process
  { kill -KILL $(jobs -p) && wait; } 2>/dev/null
  rm -rf "$HOME"
}

serve() {
  cat >"$HOME/server.hcl" <<HCL
api_addr = "https://$ADDRESS:$RESTORED_VAULT_PORT"
cluster_addr = "https://$ADDRESS:$((RESTORED_VAULT_PORT + 1))"
listener "tcp" {
  address = "$ADDRESS:$RESTORED_VAULT_PORT"
  cluster_address = "$ADDRESS:$((RESTORED_VAULT_PORT + 1))"
  tls_cert_file = "$TLS/tls.crt"
  tls_key_file = "$TLS/tls.key"
}
storage "raft" {
  path = "$HOME/raft"
  node_id = "restored"
  performance_multiplier = 1
}
# The copy contains these audit devices, and a server with different ones can never lead (platform/chart/files/vault/server.hcl).
audit "file" "file" {
  options {
    file_path = "audit.log"
    mode = "0600"
  }
}
audit "file" "spare" {
  options {
    file_path = "audit-spare.log"
    mode = "0600"
  }
}
HCL
  cd "$HOME"
  if [[ ${VAULT_PRODUCT:-openbao} == vault ]]; then
    GOMAXPROCS=2 GOMEMLIMIT=256MiB VAULT_DISABLE_MLOCK=true \
      /usr/bin/python3 "$FILES/kms.py" vault server -config=server.hcl >log 2>&1 &
  else
    cat >>server.hcl <<HCL
seal "static" {
  current_key_id = "1"
  current_key = "file://$SECRETS/seal-key"
}
HCL
    GOMAXPROCS=2 GOMEMLIMIT=80MiB bao server -config=server.hcl >log 2>&1 &
  fi
  cd "$DATA"
}

# ask PATH [CURL ARGUMENTS]: by name, because in a cluster the certificate contains no address.
ask() {
  curl -sS --fail --max-time 20 --cacert "$TLS/ca.crt" --resolve "$NAME:$RESTORED_VAULT_PORT:$ADDRESS" "${@:2}" \
    "https://$NAME:$RESTORED_VAULT_PORT/v1/$1" 2>/dev/null
}

log_in() {
  jq -n --rawfile secret_id "$SECRETS/vault-backup-password" '{role_id: "backup", $secret_id}' |
    ask auth/approle/login -d @-
}

# until_true COMMAND...
until_true() {
  until "$@" >/dev/null; do
    if ! kill -0 "$(jobs -p)" || ((SECONDS > WITHIN_S)); then
      tail -n 5 "$HOME/log" >&2
      exit 1
    fi
    sleep 0.1
  done
}

take_turn drill vault
trap remove EXIT
remove
mkdir -p "$HOME/raft"
began=$(milliseconds)
newest vault "$HOME/snapshot" "${1:-}"
gzip -t "$HOME/snapshot"
if [[ ${VAULT_AUTO_UNSEAL:-true} != true ]]; then
  tar -xzf "$HOME/snapshot" -C "$HOME"
  (cd "$HOME" && sha256sum --check --quiet --strict SHA256SUMS)
  log "Vault's copy is intact. It was not restored, because that needs the unseal shares"
  echo "ready $(($(milliseconds) - began))"
  cat >/dev/null
  exit
fi
serve
until_true ask sys/seal-status
ask sys/init -X PUT -d '{"recovery_shares": 1, "recovery_threshold": 1}' | jq -r '"X-Vault-Token: \(.root_token)"' >"$HOME/token"
until_true ask sys/storage/raft/snapshot-force -H "@$HOME/token" --data-binary "@$HOME/snapshot"
until_true log_in
took=$(($(milliseconds) - began))
log "Vault restored within $took ms"
echo "ready $took"
cat >/dev/null
