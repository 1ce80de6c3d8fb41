#!/usr/bin/env bash
# Creates the Secrets that the repaired chart expects on kind: Vault's certificate and ZITADEL's master key.
# It is for `--before-install`, whose KUBECONFIG names the new cluster and the namespace.
set -o errexit -o nounset -o pipefail

vault=${1:-blinkchamber-prod}-vault
namespace=$(kubectl config view --minify --output 'jsonpath={..namespace}')
: "${KUBECONFIG:?is not set: pass this script to chaosblink run --before-install}"
: "${namespace:?is not set in the current context: pass this script to chaosblink run --before-install}"

folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT

names=IP:127.0.0.1,DNS:localhost
for service in "$vault" "$vault-active" "$vault-standby" "*.$vault-internal"; do
  for suffix in "" ".$namespace" ".$namespace.svc" ".$namespace.svc.cluster.local"; do
    names+=,DNS:$service$suffix
  done
done

# certificate NAME SUBJECT OPTION...: write a new key and its certificate.
certificate() {
  openssl req -x509 -newkey rsa:2048 -nodes -days 30 -keyout "$folder/$1.key" -out "$folder/$1.crt" -subj "/CN=$2" \
    "${@:3}" 2>"$folder/log" || { cat "$folder/log" >&2 && return 1; }
}
certificate ca "Vault's test authority" -addext keyUsage=critical,keyCertSign
certificate tls "$vault" -CA "$folder/ca.crt" -CAkey "$folder/ca.key" \
  -addext basicConstraints=critical,CA:FALSE -addext "subjectAltName=$names"
kubectl create secret generic vault-tls --from-file="$folder/"{ca.crt,tls.crt,tls.key}

openssl rand -base64 24 | tr -d '\n' >"$folder/masterkey"
kubectl create secret generic zitadel-own-masterkey --from-file="$folder/masterkey"
