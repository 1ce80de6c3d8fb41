apiVersion: v1
kind: ConfigMap
metadata: {name: queue}
data:
  redis.conf: min-replicas-to-write {{ index .Values.redis.config "min-replicas-to-write" }}
  init.sh: QUORUM="{{ .Values.sentinel.quorum }}"
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: queue}
spec:
  replicas: {{ .Values.replicas }}
  template:
    metadata: {labels: {app: queue}}
    spec:
      {{ include "apart" .Values.hardAntiAffinity }}
      initContainers: [{name: init, image: example.test/redis:7, volumeMounts: [{name: config, mountPath: /config}]}]
      containers:
        - {name: redis, image: example.test/redis:7, command: [redis-server], volumeMounts: [{name: data, mountPath: /data}]}
        - {name: sentinel, image: example.test/redis:7, command: [redis-sentinel]}
      volumes: [{name: config, configMap: {name: queue}}, {{ include "data" .Values.persistentVolume.enabled }}]
{{- include "budget" (list "queue" .Values.podDisruptionBudget.maxUnavailable) }}
