{{- $ha := .Values.server.ha }}
apiVersion: v1
kind: ConfigMap
metadata: {name: vault}
data: {server.hcl: {{ ternary $ha.raft.config $ha.config $ha.raft.enabled | quote }}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: vault, annotations: {size: {{ .Values.server.dataStorage.size }}}}
spec:
  replicas: {{ $ha.replicas }}
  serviceName: vault-internal
  template:
    metadata: {labels: {app: vault, component: server}}
    spec:
      {{ include "apart" true }}
      containers:
        - name: vault
          image: example.test/vault:1
          ports: [{containerPort: 8200}]
          {{ with .Values.server.livenessProbe }}{{ if .enabled }}livenessProbe: {httpGet: {path: {{ quote .path }}}}{{ end }}{{ end }}
          volumeMounts: [{name: config, mountPath: /vault/config}, {name: data, mountPath: /vault/data}]
      volumes: [{name: config, configMap: {name: vault}}, {{ include "data" (and $ha.raft.enabled .Values.server.dataStorage.enabled) }}]
---
apiVersion: v1
kind: Service
metadata: {name: vault-active}
spec:
  selector: {app: vault, vault-active: "true"}
  ports: [{port: 8200}]
  publishNotReadyAddresses: {{ .Values.server.service.publishNotReadyAddresses }}
{{- include "service" (list "vault-internal" "vault" 8200) }}
{{- include "budget" (list "vault" (and $ha.disruptionBudget.enabled $ha.disruptionBudget.maxUnavailable)) }}
