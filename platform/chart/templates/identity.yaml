{{- if and (.Values.upstream).enabled .Values.zitadel.enabled }}
{{- fail "upstream.enabled needs further releases: use deploy-umbrella.sh install --upstream" }}
{{- end }}
{{- if .Values.zitadel.enabled }}
{{- $identity := dict "root" $ "component" "identity" "name" "zitadel" "account" "zitadel" "image" "identity" "moves" true "stopDelay" 3 "replicas" .Values.zitadel.replicaCount -}}
{{- $edge := include "blinkchamber.host" (dict "root" $ "component" "edge" "service" "edge") -}}
{{- $env := merge (deepCopy .Values.zitadel.env) (dict
  "VAULT_AGENT" "external" "VAULT_SECRETS_DIR" "/vault/secrets" "EXTERNAL_URL" "https://identity.blinkchamber.test"
  "DATABASE_HOST" $edge "DATABASE_PORT" "5432" "REDIS_HOST" $edge "REDIS_PORT" "6379" "PORT" "8080") -}}
{{- if .Values.zitadel.program -}}
{{- $identity = merge (dict "image" "zitadel" "size" "zitadel") $identity -}}
{{- $_ := set $env "IDENTITY_PRODUCT" "zitadel" -}}
{{- end -}}
{{- /* Unlike /debug/ready, /healthz passes through the REST gateway, which is the last part to start. */ -}}
{{- $probes := include "blinkchamber.httpProbes" (dict "port" 8080 "started" "/healthz" "ready" "/debug/ready" "alive" "/debug/healthz"
  "scheme" (ternary "HTTPS" "HTTP" .Values.tls.everywhere)) -}}
{{/* The injector's init container logs in with this pod's token, which the server never sees, and writes the secrets. */}}
{{- $annotations := dict
  "vault.hashicorp.com/agent-inject" "true"
  "vault.hashicorp.com/role" "app-role"
  "vault.hashicorp.com/agent-pre-populate-only" "true"
  "vault.hashicorp.com/agent-service-account-token-volume-name" "vault-token" -}}
{{- range $file, $place := dict "database-password" "postgres/zitadel password" "redis-password" "redis/cache password"
  "masterkey" "zitadel/masterkey value" "login-client-token" "zitadel/login-client token" "user-password" "zitadel/users password" -}}
{{- $path := printf "secret/data/%s" (index (splitList " " $place) 0) -}}
{{- $_ := set $annotations (printf "vault.hashicorp.com/agent-inject-secret-%s" $file) $path -}}
{{- $_ := set $annotations (printf "vault.hashicorp.com/agent-inject-template-%s" $file)
  (printf "{{ with secret %q }}{{ .Data.data.%s }}{{ end }}" $path (index (splitList " " $place) 1)) -}}
{{- $_ := set $annotations (printf "vault.hashicorp.com/agent-inject-perms-%s" $file) "0400" -}}
{{- $_ := set $annotations (printf "vault.hashicorp.com/error-on-missing-key-%s" $file) "true" -}}
{{- end -}}
{{- if .Values.zitadel.generatedIds -}}
{{- /* The whole secret, because it has no ids in a Vault that an earlier release has set up. */ -}}
{{- $path := "secret/data/zitadel/login-client" -}}
{{- $_ := set $annotations "vault.hashicorp.com/agent-inject-secret-clients" $path -}}
{{- $_ := set $annotations "vault.hashicorp.com/agent-inject-template-clients" (printf "{{ with secret %q }}{{ .Data.data | toJSON }}{{ end }}" $path) -}}
{{- $_ := set $annotations "vault.hashicorp.com/agent-inject-perms-clients" "0400" -}}
{{- end -}}
{{- $token := "- name: vault-token\n  projected: {sources: [{serviceAccountToken: {path: token, expirationSeconds: 3600}}]}" -}}
{{ include "blinkchamber.filesMap" $identity }}
---
{{ include "blinkchamber.account" $identity }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: zitadel
  namespace: identity
  labels:
    {{- include "blinkchamber.labels" $identity | nindent 4 }}
spec:
  replicas: {{ .Values.zitadel.replicaCount }}
  strategy: {rollingUpdate: {maxUnavailable: 0, maxSurge: 1}}
  selector:
    matchLabels:
      {{- include "blinkchamber.selector" $identity | nindent 6 }}
  template:
    {{- include "blinkchamber.pod" (merge (dict "env" $env "probes" $probes "annotations" $annotations "volumes" $token
      "ports" (dict "http" 8080)) $identity) | nindent 4 }}
---
{{ include "blinkchamber.budget" (merge (dict "budget" (toYaml .Values.zitadel.podDisruptionBudget)) $identity) }}
---
{{ include "blinkchamber.service" (merge (dict "service" "zitadel-nodes" "headless" true "ports" (dict "http" 8080)) $identity) }}
---
{{ include "blinkchamber.service" (merge (dict "service" "zitadel" "ports" (dict "http" 8080)) $identity) }}
{{- else }}
# The pods of ZITADEL's own chart, so that the edge can check each one.
apiVersion: v1
kind: Service
metadata:
  name: zitadel-nodes
  namespace: identity
  labels:
    {{- include "blinkchamber.labels" (dict "root" $ "component" "identity") | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: zitadel, app.kubernetes.io/component: start}
  ports: [{name: http, port: 8080}]
{{- end }}
