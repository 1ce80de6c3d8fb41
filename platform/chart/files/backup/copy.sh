#!/usr/bin/env bash
# Copies a store into the repository, encrypted; exits with 1 on failure.
#
#   copy.sh vault | redis
#
# Environment: as start.sh.
set -euo pipefail
# shellcheck source=platform/chart/files/backup/settings.sh
source "$FILES/settings.sh"
as_owner "$@"

snapshot() {
  local token
  token=$(jq -n --rawfile secret_id "$SECRETS/vault-backup-password" '{role_id: "backup", $secret_id}' |
    vault "$1" auth/approle/login -d @- | jq -er .auth.client_token) || return
  # A standby redirects to the leader.
  vault "$1" sys/storage/raft/snapshot --location -o vault.copy -H @<(echo "X-Vault-Token: $token") && gzip -t vault.copy
}

# vault SERVER PATH [CURL ARGUMENTS]
vault() { curl -sS --fail --max-time 30 --cacert "$TLS/ca.crt" "${@:3}" "https://$1:8200/v1/$2"; }

copy_vault() {
  local server
  for server in $VAULT_SERVERS; do
    ! snapshot "${server#*=}" || { keep vault vault.copy && return; }
  done
  return 1
}

ask() { REDISCLI_AUTH=$(<"$SECRETS/redis-password") redis-cli -h "$1" "${@:2}"; }

# member NUMBER: a replica in sync, so that the copy does not slow down the master; the master if there is none.
member() {
  local server name address master=
  for server in $REDIS_SERVERS; do
    name=${server%%=*} address=${server#*=}
    ((${name##*-} % SETS == $1)) || continue
    case $(ask "$address" ROLE 2>/dev/null | xargs) in
    "slave "*" connected "*) echo "$address" && return ;;
    master*) master=$address ;;
    esac
  done
  [[ -n $master ]] && echo "$master"
}

copy_redis() {
  local number address
  SETS=$(redis_sets)
  for ((number = 0; number < SETS; number++)); do
    address=$(member "$number")
    ask "$address" --rdb redis.copy >/dev/null 2>&1
    redis-check-rdb redis.copy >/dev/null
    keep "redis-$((number + 1))" redis.copy
  done
}

take_turn copy "$1"
"copy_$1"
