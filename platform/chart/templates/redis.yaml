{{- $masters := dict "name" "redis-master" "service" "redis-masters" "replicas" .Values.redis.master.replicaCount "role" "master" -}}
{{- $replicas := dict "name" "redis-replica" "service" "redis-replicas" "replicas" (include "blinkchamber.redisReplicas" $) "role" "replica" -}}
{{- $redis := dict "root" $ "component" "redis" "account" "redis" "image" "redis" -}}
{{ include "blinkchamber.filesMap" $redis }}
---
{{ include "blinkchamber.account" $redis }}
{{- /* PEERS names only the first replica of each set, so that another number of replicas restarts no server. */}}
{{- $first := include "blinkchamber.pods" (dict "root" $ "component" "redis" "stem" $replicas.name "service" $replicas.service "count" $masters.replicas) }}
{{- range $group := list $masters $replicas }}
{{- $env := merge (deepCopy $.Values.redis.env) (dict
  "PEERS" (printf "%s %s" (include "blinkchamber.redisMasterPods" $) $first)
  "SETS" (toString $.Values.redis.master.replicaCount) "INITIAL_ROLE" $group.role
  "SENTINELS" (include "blinkchamber.sentinelPods" $) "EXTRA_BIND" "127.0.0.1") }}
{{- $workload := merge (dict "matchLabels" (dict "app.kubernetes.io/name" $group.name)) $group $redis }}
---
{{ include "blinkchamber.statefulset" (merge (include "blinkchamber.servedProbes" . | fromJson) (dict "env" $env
  "data" "volume" "apart" true "secrets" (list "redis-password") "ports" (dict "redis" 6379)) $workload) }}
---
{{ include "blinkchamber.service" (merge (dict "headless" true "ports" (dict "redis" 6379)) $workload) }}
{{- end }}
{{- range $number := until (int .Values.redis.master.replicaCount) }}
---
# One server of each set may be unavailable, so that a node with replicas of two sets can be drained.
{{ include "blinkchamber.budget" (merge (dict "name" (printf "redis-set-%d" (add1 $number)) "budget" "minAvailable: 1"
  "matchLabels" (dict "apps.kubernetes.io/pod-index" (toString $number))) $redis) }}
{{- end }}
{{- if .Values.edge.enabled }}
---
# The address of the current master of set 1, which the edge gets from the Sentinels.
apiVersion: v1
kind: Service
metadata:
  name: redis-master
  namespace: database
  labels:
    {{- include "blinkchamber.labels" $redis | nindent 4 }}
spec:
  type: ExternalName
  externalName: {{ include "blinkchamber.host" (dict "root" $ "component" "edge" "service" "edge") }}
{{- end }}
