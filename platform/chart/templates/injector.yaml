{{- if .Values.injector.enabled }}
{{- $injector := dict "root" $ "component" "injector" "name" "vault-agent-injector" "account" "vault-agent-injector" "image" "injector" "files" "none" "replicas" .Values.injector.replicaCount "moves" true -}}
{{- $env := dict
  "AGENT_INJECT_LISTEN" ":8080"
  "AGENT_INJECT_VAULT_ADDR" (printf "https://%s:8200" (include "blinkchamber.host" (dict "root" $ "component" "vault" "service" "vault")))
  "AGENT_INJECT_VAULT_AUTH_PATH" "auth/kubernetes"
  "AGENT_INJECT_VAULT_IMAGE" (include "blinkchamber.image" (dict "root" $ "image" (.Values.vault.product | default "openbao")))
  "AGENT_INJECT_TLS_CERT_FILE" "/tls/tls.crt"
  "AGENT_INJECT_TLS_KEY_FILE" "/tls/tls.key"
  "AGENT_INJECT_RUN_AS_USER" "10001"
  "AGENT_INJECT_RUN_AS_GROUP" "10001"
  "AGENT_INJECT_AUTH_MIN_BACKOFF" "500ms"
  "AGENT_INJECT_AUTH_MAX_BACKOFF" "2s"
  "AGENT_INJECT_CPU_REQUEST" "10m"
  "AGENT_INJECT_MEM_REQUEST" "64Mi"
  "AGENT_INJECT_CPU_LIMIT" "1"
  "AGENT_INJECT_MEM_LIMIT" (ternary "512Mi" "256Mi" (eq (.Values.vault.product | default "") "vault")) -}}
{{- $ca := "- {name: AGENT_INJECT_VAULT_CACERT_BYTES, valueFrom: {configMapKeyRef: {name: blinkchamber-ca, key: ca.crt}}}" -}}
{{- $probes := include "blinkchamber.httpProbes" (dict "port" 8080 "scheme" "HTTPS" "every" 10 "ready" "/health/ready" "alive" "/health/ready") -}}
{{ include "blinkchamber.account" $injector }}
---
# The injector serves nothing until it has listed these, although its certificate comes from a Secret.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: blinkchamber-vault-agent-injector
  labels:
    {{- include "blinkchamber.labels" $injector | nindent 4 }}
rules:
  - {apiGroups: [admissionregistration.k8s.io], resources: [mutatingwebhookconfigurations], verbs: [get, list, watch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: blinkchamber-vault-agent-injector
  labels:
    {{- include "blinkchamber.labels" $injector | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: blinkchamber-vault-agent-injector}
subjects:
  - {kind: ServiceAccount, name: vault-agent-injector, namespace: blinkchamber}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: vault-agent-injector
  namespace: blinkchamber
  labels:
    {{- include "blinkchamber.labels" $injector | nindent 4 }}
spec:
  replicas: {{ .Values.injector.replicaCount }}
  selector:
    matchLabels:
      {{- include "blinkchamber.selector" $injector | nindent 6 }}
  template:
    {{- include "blinkchamber.pod" (merge (dict "args" (list "agent-inject") "env" $env "envFrom" $ca "probes" $probes "token" true
      "data" "none" "tls" "injector-tls" "ports" (dict "https" 8080)) $injector) | nindent 4 }}
---
{{ include "blinkchamber.budget" (merge (dict "budget" "maxUnavailable: 1") $injector) }}
---
apiVersion: v1
kind: Service
metadata:
  name: vault-agent-injector-svc
  namespace: blinkchamber
  labels:
    {{- include "blinkchamber.labels" $injector | nindent 4 }}
spec:
  selector:
    {{- include "blinkchamber.selector" $injector | nindent 4 }}
  ports:
    - {name: https, port: 443, targetPort: https}
{{- end }}
