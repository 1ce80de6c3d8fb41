#!/bin/sh
# Sets up a new OpenBao or Vault cluster: initialize, policies, roles, the platform's secrets; finally revokes the root token.
#
# Environment: PEERS SECRETS FILES TLS (docs/reference/configuration.md),
# SETUP_DIR (0700; keeps init.json and the role files, all 0600), SETUP_WITHIN (deadline of each wait in s, 60),
# SETUP_AUTH (how the application logs in: approle, or kubernetes; the suite always uses an AppRole), VAULT_AUTO_UNSEAL
# and VAULT_PRODUCT (as given to start.sh), SETUP_KEEP (a program that saves the named files of SETUP_DIR,
# if SETUP_DIR itself may be lost); for kubernetes also K8S_HOST (https://kubernetes.default.svc) and
# APP_SERVICE_ACCOUNT (namespace/name: identity/zitadel).
# Needs curl and jq: one start of the bao client costs as much CPU time as this whole script.
# A second run changes nothing and exits 0; an interrupted run continues where it stopped.
set -eu
umask 077

INIT="$SETUP_DIR/init.json"
DONE="$SETUP_DIR/done"
TOKEN_HEADER="$SETUP_DIR/token-header"

say() {
  echo "setup.sh: $*"
}

fail() {
  echo "setup.sh: $*" >&2
  exit 1
}

keep() {
  [ -z "${SETUP_KEEP:-}" ] || "$SETUP_KEEP" "$@"
}

# until_true WHAT COMMAND...: repeats the command until it succeeds; after SETUP_WITHIN seconds, fails with its last error.
until_true() {
  what=$1
  shift
  deadline=$(($(date +%s) + ${SETUP_WITHIN:-60}))
  while :; do
    # As a condition, a function would ignore `set -e` and continue after a failed request.
    set +e
    why=$(
      set -e
      "$@" 2>&1 >/dev/null
    )
    code=$?
    set -e
    [ "$code" != 0 ] || return 0
    [ "$(date +%s)" -lt "$deadline" ] || fail "$what: not within ${SETUP_WITHIN:-60} s${why:+: $why}"
    sleep 0.2
  done
}

# ask NODE METHOD PATH [CURL ARGUMENTS]: the answer's body; fails on a redirect or an error, with the errors on
# stderr. Token and bodies go through files and stdin, since the process list shows arguments.
ask() {
  node=$1 method=$2 path=$3
  shift 3
  if ! answer=$(curl -sS --fail-with-body --location --max-redirs 0 --max-time 5 --cacert "$TLS/ca.crt" \
    -X "$method" "$@" "https://$node:8200/v1/$path"); then
    echo "$method $path: $(echo "$answer" | jq -c .errors 2>/dev/null)" >&2
    return 1
  fi
  printf '%s\n' "$answer"
}

# pick FILTER COMMAND...: prints a part of the command's answer; fails if the command fails or the part is null or false.
# A pipe would hide the command's failure, because jq 1.6 succeeds on empty input even with -e.
pick() {
  filter=$1
  shift
  whole=$("$@") && [ -n "$whole" ] && printf '%s' "$whole" | jq -ej "$filter"
}

# api METHOD PATH [CURL ARGUMENTS]: asks the leader with the root token: a standby answers reads from its own copy, which
# may lag behind.
api() {
  ask "$LEADER" "$@" -H "@$TOKEN_HEADER"
}

# Sends stdin as a request's body.
api_write() {
  api POST "$1" -d @- >/dev/null
}

initialized() {
  pick .initialized ask "$1" GET sys/seal-status
}

unsealed() {
  pick '.initialized and (.sealed | not)' ask "$1" GET sys/seal-status
}

# Recovery shares with auto-unseal, key shares without; five, of which three are needed, in both cases.
initialize() {
  if [ "${VAULT_AUTO_UNSEAL:-true}" = true ]; then
    shares='{"recovery_shares": 5, "recovery_threshold": 3}'
  else
    shares='{"secret_shares": 5, "secret_threshold": 3}'
  fi
  ask "$1" PUT sys/init --max-time 30 -d "$shares" >"$INIT.part"
  mv "$INIT.part" "$INIT"
  keep init.json
  say "initialized; the shares are in $INIT"
}

unseal() {
  unsealed "$1" && return 0
  for share in 0 1 2; do
    jq "{key: .keys_base64[$share]}" "$INIT" | ask "$1" PUT sys/unseal -d @-
  done
  unsealed "$1"
}

wait_until_unsealed() {
  for peer in "$@"; do
    if [ "${VAULT_AUTO_UNSEAL:-true}" = true ]; then
      until_true "${peer%%=*} unseals itself" unsealed "${peer#*=}"
    else
      until_true "${peer%%=*} is unsealed" unseal "${peer#*=}"
    fi
  done
}

# The node among PEERS that says that it leads.
find_leader() {
  for peer in $PEERS; do
    LEADER=${peer#*=}
    pick .is_self ask "$LEADER" GET sys/leader >/dev/null && return 0
  done
  echo "no node leads" >&2
  return 1
}

on_leader() {
  find_leader
  "$@"
}

# step WHAT COMMAND...: runs the command on the current leader, and again from its start if a request fails. The leader
# can change at any time, above all while the other nodes join, so every step must be safe to repeat.
step() {
  what=$1
  shift
  until_true "$what" on_leader "$@"
}

# HashiCorp Vault ignores the audit devices in server.hcl, and OpenBao refuses them from the API.
enable_audit() {
  [ "${VAULT_PRODUCT:-openbao}" = vault ] || return 0
  logs=${AUDIT_LOGS:-audit.log audit-spare.log} # the paths in Vault's pods, if another chart runs them
  audit_device file "${logs% *}"
  audit_device spare "${logs#* }"
}

# audit_device NAME FILE
audit_device() {
  pick ".data[\"$1/\"]" api GET sys/audit >/dev/null ||
    jq -n --arg file_path "$2" '{type: "file", options: {$file_path, mode: "0600"}}' | api_write "sys/audit/$1"
}

configure_autopilot() {
  # A joined node votes after 1 s of health (default 10 s); dead nodes are not removed.
  echo '{"server_stabilization_time": "1s", "cleanup_dead_servers": false}' |
    api_write sys/storage/raft/autopilot/configuration
}

# auth METHOD
auth() {
  pick ".data[\"$1/\"]" api GET sys/auth >/dev/null ||
    jq -n --arg type "$1" '{$type}' | api_write "sys/auth/$1"
}

enable_engines() {
  pick '.data["secret/"]' api GET sys/mounts >/dev/null ||
    echo '{"type": "kv", "options": {"version": "2"}}' | api_write sys/mounts/secret
  auth approle
  [ "$SETUP_AUTH" = approle ] || auth "$SETUP_AUTH"
}

write_policies() {
  for policy in postgres zitadel redis mailu chaos operator backup certificates clients; do
    jq -n --rawfile policy "$FILES/policy-$policy.hcl" '{$policy}' | api_write "sys/policies/acl/$policy"
  done
}

# role METHOD NAME POLICIES TTL [JSON]: tokens of a login have no parent, so only their TTL ends them.
role() {
  more=${5:-}
  jq -n --arg policies "$3" --arg ttl "$4" --argjson more "${more:-null}" '
    {token_policies: $policies, token_ttl: $ttl, token_max_ttl: "768h"} + $more' | api_write "auth/$1/role/$2"
}

# approle NAME POLICIES TTL: writes the two halves of a login into files of SETUP_DIR.
approle() {
  role approle "$1" "$2" "$3"
  pick .data.role_id api GET "auth/approle/role/$1/role-id" >"$SETUP_DIR/$1-role-id"
  pick .data.secret_id api POST "auth/approle/role/$1/secret-id" >"$SETUP_DIR/$1-secret-id"
  keep "$1-role-id" "$1-secret-id"
}

# The servers ask the API server with the token and the CA of their own service account.
kubernetes_role() {
  account=${APP_SERVICE_ACCOUNT:-identity/zitadel}
  jq -n --arg host "${K8S_HOST:-https://kubernetes.default.svc}" '{kubernetes_host: $host}' |
    api_write auth/kubernetes/config
  role kubernetes "$1" "$2" "$3" "$(jq -n --arg account "$account" '$account / "/" |
    {bound_service_account_namespaces: .[0], bound_service_account_names: .[1]}')"
}

write_roles() {
  if [ "$SETUP_AUTH" = kubernetes ]; then
    kubernetes_role app-role zitadel,postgres,redis 1h
  else
    approle zitadel zitadel,postgres,redis 1h
  fi
  approle chaos chaos 24h
  approle operator operator 1h
  for server in backup certificates clients; do
    [ ! -s "$SECRETS/vault-$server-password" ] || known_role "$server"
  done
}

# known_role SERVER: a role whose password existed before Vault, so that the server already knows both halves of its login.
known_role() {
  role approle "$1" "$1" 1h
  jq -n --arg role_id "$1" '{$role_id}' | api_write "auth/approle/role/$1/role-id"
  password=$(jq -n --rawfile secret_id "$SECRETS/vault-$1-password" '{$secret_id}')
  echo "$password" | api POST "auth/approle/role/$1/secret-id/lookup" -d @- | grep -q creation_time ||
    echo "$password" | api_write "auth/approle/role/$1/custom-secret-id"
}

# The installer leaves the CA of the first certificates here, with its key: from now on only Vault signs certificates.
take_over_ca() {
  [ -s "$SETUP_DIR/ca.pem" ] || return 0
  pick '.data["pki/"]' api GET sys/mounts >/dev/null ||
    echo '{"type": "pki", "config": {"max_lease_ttl": "87600h"}}' | api_write sys/mounts/pki
  jq -n --rawfile pem_bundle "$SETUP_DIR/ca.pem" '{$pem_bundle}' | api_write pki/config/ca
  echo '{"allow_any_name": true, "enforce_hostnames": false, "key_type": "ec", "key_bits": 256, "no_store": true}' |
    api_write pki/roles/server
  rm "$SETUP_DIR/ca.pem"
}

# put PATH KEY FILE: one secret.
put() {
  jq -n --arg key "$2" --rawfile value "$SECRETS/$3" '{data: {($key): ($value | rtrimstr("\n"))}}' |
    api_write "secret/data/$1"
}

# The login client's token, with the generated ids of identity's clients if there are any.
put_clients() {
  if grep -qs client_id "$SECRETS/client-ids"; then
    jq --rawfile token "$SECRETS/login-client-token" --rawfile api_secret "$SECRETS/api-secret" \
      '{data: (. + {$token, $api_secret} | map_values(rtrimstr("\n")))}' "$SECRETS/client-ids" |
      api_write secret/data/zitadel/login-client
  else
    put zitadel/login-client token login-client-token
  fi
}

check_secrets() {
  for file in zitadel-password redis-password masterkey login-client-token user-password; do
    [ -s "$SECRETS/$file" ] || fail "$SECRETS/$file is missing or empty"
  done
}

write_secrets() {
  put postgres/zitadel password zitadel-password
  put redis/cache password redis-password
  put zitadel/masterkey value masterkey
  put_clients
  put zitadel/users password user-password
  for secret in mail-password webmail-key; do # exist if the mail is deployed
    [ ! -s "$SECRETS/$secret" ] || put "mailu/$secret" value "$secret"
  done
}

all_vote() {
  # shellcheck disable=SC2086 # one argument per peer
  set -- $PEERS
  pick ".data.healthy and (.data.voters | length) == $#" api GET sys/storage/raft/autopilot/state
}

# The HTTP status, for requests that are expected to fail.
status_of() {
  curl -sS --max-time 5 --cacert "$TLS/ca.crt" -H "@$TOKEN_HEADER" -o /dev/null -w '%{http_code}' "https://$LEADER:8200/v1/$1"
}

revoked() {
  [ "$(status_of auth/token/lookup-self)" = 403 ]
}

revoke_root_token() {
  revoked || api POST auth/token/revoke-self
}

forget_root_token() {
  rm -f "$TOKEN_HEADER"
  jq 'del(.root_token)' "$INIT" >"$INIT.part"
  mv "$INIT.part" "$INIT"
  date -u +%FT%TZ >"$DONE"
  keep init.json "done"
}

set_up() {
  jq -er '"X-Vault-Token: \(.root_token)"' "$INIT" >"$TOKEN_HEADER"
  if find_leader && revoked; then
    forget_root_token
    say "the root token was revoked before, which is the last step"
    return
  fi
  check_secrets
  step "the leader takes writes" configure_autopilot
  step "the audit log is enabled" enable_audit
  step "the engines are enabled" enable_engines
  step "the policies are written" write_policies
  # Write the secrets before anyone can log in. kv-v2 refuses them until it has prepared its storage in the background.
  step "the secrets are written" write_secrets
  step "Vault has the CA" take_over_ca
  step "the roles are written" write_roles
  say "the roles are written" # a local platform starts Vault's clients at this line
  # shellcheck disable=SC2086 # one argument per peer
  wait_until_unsealed $PEERS
  step "every node is a voter" all_vote
  step "the root token is revoked" revoke_root_token
  forget_root_token
  say "the root token is revoked"
}

SETUP_AUTH=${SETUP_AUTH:-approle}
mkdir -p "$SETUP_DIR"
trap 'rm -f "$TOKEN_HEADER"' EXIT
first=${PEERS%% *}
# Initialize only the first node: two would become two clusters.
until_true "${first%%=*} answers" ask "${first#*=}" GET sys/seal-status
if initialized "${first#*=}" >/dev/null; then
  [ ! -e "$DONE" ] || { say "nothing to do" && exit 0; }
  [ -s "$INIT" ] || fail "initialized by someone else ($INIT is missing): set it up by hand or start from empty data"
else
  initialize "${first#*=}"
fi
wait_until_unsealed "$first"
until_true "a leader is elected" find_leader
set_up
