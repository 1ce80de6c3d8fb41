{{- $values := (index .Values "postgresql-ha").postgresql -}}
{{- $postgresql := dict "root" $ "component" "postgresql" "name" "postgresql-ha-postgresql" "account" "postgresql" "image" "postgresql" -}}
{{- $env := merge (deepCopy $values.env) (dict "PEERS" (include "blinkchamber.postgresqlPods" $) "ALLOWED_NETWORK" .Values.network.clients) -}}
{{ include "blinkchamber.filesMap" $postgresql }}
---
{{ include "blinkchamber.account" $postgresql }}
---
{{ include "blinkchamber.statefulset" (merge (include "blinkchamber.servedProbes" . | fromJson) (dict "env" $env
  "service" "postgresql-ha-postgresql" "replicas" $values.replicaCount "data" "volume" "run" "/var/run/postgresql"
  "secrets" (append (include "blinkchamber.databasePasswords" . | fromJsonArray) "repmgr-password")
  "ports" (dict "postgresql" 5432)) $postgresql) }}
---
{{ include "blinkchamber.budget" (merge (dict "budget" "maxUnavailable: 1") $postgresql) }}
---
{{ include "blinkchamber.service" (merge (dict "service" "postgresql-ha-postgresql" "headless" true "ports" (dict "postgresql" 5432)) $postgresql) }}
