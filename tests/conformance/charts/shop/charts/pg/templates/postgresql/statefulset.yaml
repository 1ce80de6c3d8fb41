{{- $it := .Values.postgresql }}
apiVersion: v1
kind: ConfigMap
metadata: {name: pg}
data: {{ toJson $it.initdbScripts }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: pg, annotations: {size: {{ .Values.persistence.size }}}}
spec:
  replicas: {{ $it.replicaCount }}
  template:
    metadata: {labels: {app: pg}, annotations: {{ toJson $it.podAnnotations }}}
    spec:
      automountServiceAccountToken: {{ $it.automountServiceAccountToken }}
      {{ include "apart" $it.podAntiAffinityPreset }}
      containers:
        - name: postgresql
          image: example.test/postgresql-repmgr:17
          ports: [{containerPort: 5432}]
          env:
            - {name: REPMGR_PARTNER_NODES, value: "pg-0.pg,pg-1.pg"}
            - {name: REPMGR_FENCE_OLD_PRIMARY, value: {{ ternary "yes" "no" $it.repmgrFenceOldPrimary | quote }}}
          volumeMounts: [{name: scripts, mountPath: /docker-entrypoint-initdb.d}, {name: data, mountPath: /data}]
      volumes: [{name: scripts, configMap: {name: pg}}, {{ include "data" .Values.persistence.enabled }}]
{{- include "service" (list "pg" "pg" 5432) }}
{{- include "budget" (list "pg" (and $it.pdb.create $it.pdb.maxUnavailable)) }}
