{{- if .Values.vault.setup.enabled }}
{{- $setup := dict "root" $ "component" "vault-setup" "name" "vault-setup" "account" "vault-setup" "image" (.Values.vault.product | default "openbao") "files" "vault" -}}
{{- $secrets := list "zitadel-password" "redis-password" "masterkey" "login-client-token" "user-password" "mail-password" "webmail-key" -}}
{{- if .Values.zitadel.generatedIds }}{{ $secrets = concat $secrets (list "client-ids" "api-secret") }}{{ end -}}
{{- /* Also without backups: they may be switched on later, and Vault is set up only once. */ -}}
{{- $secrets = append $secrets "vault-backup-password" -}}
{{- if .Values.certificates.enabled }}{{ $secrets = append $secrets "vault-certificates-password" }}{{ end -}}
{{- if or .Values.zitadel.program .Values.zitadel.generatedIds (not .Values.zitadel.enabled) }}{{ $secrets = append $secrets "vault-clients-password" }}{{ end -}}
{{- $pod := include "blinkchamber.pod" (merge (dict "command" (list "/files/setup-kubernetes.sh") "size" "job" "restart" "OnFailure" "token" true
  "secrets" $secrets "tls" "vault-tls"
  "env" (merge (pick .Values.vault.env "AUDIT_LOGS") (dict "PEERS" (include "blinkchamber.vaultPods" $) "SETUP_DIR" "/data/setup" "SETUP_WITHIN" "900"
    "VAULT_PRODUCT" (.Values.vault.product | default "openbao") "VAULT_AUTO_UNSEAL" .Values.vault.env.VAULT_AUTO_UNSEAL))) $setup) -}}
{{ include "blinkchamber.account" $setup }}
{{- if not .Values.vault.enabled }}
---
{{/* Vault's scripts, which otherwise come with its servers. */}}
{{- include "blinkchamber.filesMap" (dict "root" $ "component" "vault") }}
{{- end }}
---
# The Job stores Vault's recovery shares and the suite's login to Vault. Both Secrets exist before it runs.
{{ include "blinkchamber.rights" (merge (dict "namespace" "blinkchamber" "rules" "- {apiGroups: [\"\"], resources: [secrets], resourceNames: [vault-init], verbs: [get, patch]}") $setup) }}
---
{{ include "blinkchamber.rights" (merge (dict "namespace" "chaosblink" "rules" "- {apiGroups: [\"\"], resources: [secrets], resourceNames: [blinkchamber-secrets], verbs: [patch]}") $setup) }}
---
# Jobs are immutable, so a changed one gets a new name; it finds the work done and changes nothing.
apiVersion: batch/v1
kind: Job
metadata:
  name: vault-setup-{{ $pod | sha256sum | trunc 8 }}
  namespace: blinkchamber
  labels:
    {{- include "blinkchamber.labels" $setup | nindent 4 }}
spec:
  backoffLimit: 20
  template:
    {{- $pod | nindent 4 }}
{{- end }}
