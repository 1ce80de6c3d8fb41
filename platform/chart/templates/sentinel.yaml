{{- $sentinel := dict "root" $ "component" "sentinel" "name" "redis-sentinel" "account" "sentinel" "image" "redis" -}}
{{- $sets := list -}}
{{- range $number, $pod := splitList " " (include "blinkchamber.redisMasterPods" $) -}}
{{- $sets = append $sets (printf "set-%d=%s" (add1 $number) (index (splitList "=" $pod) 1)) -}}
{{- end -}}
{{- $env := merge (deepCopy .Values.redis.sentinel.env) (dict "PEERS" (include "blinkchamber.sentinelPods" $)
  "MASTERS" (join " " $sets) "REPLICAS" (include "blinkchamber.redisReplicaPods" $)
  "SENTINEL_HOSTNAMES" "yes" "EXTRA_BIND" "127.0.0.1") -}}
{{- include "blinkchamber.refuseSwitch" $ -}}
{{ include "blinkchamber.filesMap" $sentinel }}
---
{{ include "blinkchamber.account" $sentinel }}
---
{{ include "blinkchamber.statefulset" (merge (include "blinkchamber.servedProbes" . | fromJson) (dict "env" $env
  "service" "redis-sentinel" "replicas" .Values.redis.sentinel.replicaCount "data" "volume" "secrets" (list "redis-password")
  "ports" (dict "sentinel" 26379)) $sentinel) }}
---
{{ include "blinkchamber.budget" (merge (dict "budget" "maxUnavailable: 1") $sentinel) }}
---
{{ include "blinkchamber.service" (merge (dict "service" "redis-sentinel" "headless" true "ports" (dict "sentinel" 26379)) $sentinel) }}
