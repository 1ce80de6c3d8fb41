{{- $relay := dict "name" "eventrelay" "program" "relay" "secret" "zitadel-password" "replicas" .Values.eventrelay.replicaCount -}}
{{- $consumer := dict "name" "eventconsumer" "program" "consumer" "secret" "chaos-password" "replicas" .Values.eventrelay.consumer.replicaCount -}}
{{- $common := dict "root" $ "component" "eventrelay" "account" "eventrelay" "image" "eventrelay" -}}
{{- $edge := include "blinkchamber.host" (dict "root" $ "component" "edge" "service" "edge") -}}
{{- $probes := include "blinkchamber.httpProbes" (dict "port" 9464 "every" 10 "ready" "/healthz" "alive" "/metrics") -}}
{{ include "blinkchamber.filesMap" $common }}
---
{{ include "blinkchamber.account" $common }}
{{- range $group := list $relay $consumer }}
{{- $env := merge (deepCopy $.Values.eventrelay.env) (dict
  "PROGRAM" $group.program "PORT" "9464" "DATABASE_HOST" $edge "DATABASE_PORT" "5432" "REDIS_HOST" $edge "REDIS_PORT" "6379") }}
{{- $workload := merge (dict "matchLabels" (dict "app.kubernetes.io/name" $group.name) "service" (printf "%s-nodes" $group.name)) $group $common }}
---
{{ include "blinkchamber.statefulset" (merge (dict "env" $env "probes" $probes "ports" (dict "http" 9464)
  "secrets" (list "redis-password" $group.secret)) $workload) }}
---
# After an interruption, the relay and the consumer catch up.
{{ include "blinkchamber.budget" (merge (dict "budget" "maxUnavailable: 1") $workload) }}
---
{{ include "blinkchamber.service" (merge (dict "headless" true "ports" (dict "http" 9464)) $workload) }}
{{- end }}
