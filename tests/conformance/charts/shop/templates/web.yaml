apiVersion: v1
kind: Secret
metadata: {name: web}
stringData:
  password: {{ .Values.web.password | default (randAlphaNum 12) | quote }}
  session: {{ randAlphaNum 12 | quote }}
  made: {{ now | quote }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  annotations: {note: {{ tpl .Values.web.note . | quote }}}
spec:
  replicas: {{ .Values.web.replicas }}
  template:
    metadata:
      labels: {app: web{{ if eq .Values.web.mode "fast" }}, fast: "yes"{{ end }}}
      {{- if .Values.vault.enabled }}
      annotations: {vault.hashicorp.com/agent-inject: "true"}
      {{- end }}
    spec:
      containers:
        - name: web
          image: example.test/web:1
          resources: {{ toJson .Values.web.resources }}
          {{- if .Values.vault.enabled }}
          env: [{name: VAULT_ADDR, value: "http://vault-active:8200"}]
          {{- end }}
{{- if .Values.web.ingress.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: web}
spec: {rules: [{host: {{ .Values.web.ingress.host }}}]}
{{- end }}
