{{- if .Values.vault.enabled }}
{{- $vault := dict "root" $ "component" "vault" "name" "vault" "account" "vault" "image" "openbao" -}}
{{- $env := merge (deepCopy .Values.vault.env) (dict
  "PEERS" (include "blinkchamber.vaultPods" $)
  "VAULT_ADDR" (printf "https://$(INSTANCE).%s:8200" (include "blinkchamber.host" (dict "root" $ "component" "vault" "service" "vault-internal")))
  "VAULT_CACERT" "/tls/ca.crt") -}}
{{- with include "blinkchamber.hashicorpImage" $vault -}}
{{- $_ := set $env "VAULT_PRODUCT" "vault" -}}
{{- $vault = merge (dict "image" . "size" "hashicorp") $vault -}}
{{- end -}}
{{/* Every server that answers is alive, also a sealed or uninitialised one. Each probe costs a TLS handshake. */}}
{{- $probes := include "blinkchamber.httpProbes" (dict "port" 8200 "scheme" "HTTPS" "every" 5
  "ready" "/v1/sys/health?standbyok=true" "alive" "/v1/sys/health?standbyok=true&sealedcode=200&uninitcode=200") -}}
{{/* A new pod is ready while the leader still dials its old address, for up to 10 s. A rollout must wait for that. */}}
{{- $_ := set $vault "minReady" 15 -}}
{{ include "blinkchamber.filesMap" $vault }}
---
{{ include "blinkchamber.account" $vault }}
---
{{ include "blinkchamber.statefulset" (merge (dict "env" $env "probes" $probes "service" "vault-internal" "token" true
  "replicas" .Values.vault.server.ha.replicas "data" "volume" "place" "/data" "secrets" (list "seal-key") "tls" "vault-tls"
  "ports" (dict "api" 8200 "raft" 8201)) $vault) }}
---
{{ include "blinkchamber.budget" (merge (dict "budget" "maxUnavailable: 1") $vault) }}
---
{{ include "blinkchamber.service" (merge (dict "service" "vault-internal" "headless" true "ports" (dict "api" 8200 "raft" 8201)) $vault) }}
---
{{ include "blinkchamber.service" (merge (dict "service" "vault" "ports" (dict "api" 8200)) $vault) }}
---
# Vault verifies pods' tokens through the API server.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: blinkchamber-vault-token-review
  labels:
    {{- include "blinkchamber.labels" $vault | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: system:auth-delegator}
subjects:
  - {kind: ServiceAccount, name: vault, namespace: blinkchamber}
{{- end }}
