{{- $it := .Values.replica }}
apiVersion: v1
kind: ConfigMap
metadata: {name: cache}
data:
  replica.conf: {{ printf "include /opt/bitnami/redis/etc/common.conf\n# User-supplied replica configuration:\n%s\n# End" $it.configuration | quote }}
  sentinel.conf: sentinel monitor mymaster cache-0.cache 6379 {{ .Values.sentinel.quorum }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: cache}
spec:
  replicas: {{ $it.replicaCount }}
  template:
    metadata: {labels: {app: cache}, annotations: {{ toJson $it.podAnnotations }}}
    spec:
      automountServiceAccountToken: {{ $it.automountServiceAccountToken }}
      {{ include "apart" $it.podAntiAffinityPreset }}
      containers:
        - name: redis
          image: example.test/redis:7
          ports: [{containerPort: 6379}]
          volumeMounts: [{name: config, mountPath: /config}, {name: data, mountPath: /data}]
        {{- if .Values.sentinel.enabled }}
        - {name: sentinel, image: example.test/redis-sentinel:7, volumeMounts: [{name: config, mountPath: /config}]}
        {{- end }}
      volumes: [{name: config, configMap: {name: cache}}, {{ include "data" $it.persistence.enabled }}]
{{- include "budget" (list "cache" (and $it.pdb.create $it.pdb.maxUnavailable)) }}
