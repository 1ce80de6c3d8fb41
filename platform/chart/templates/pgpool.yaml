{{- $values := (index .Values "postgresql-ha").pgpool -}}
{{- $pgpool := dict "root" $ "component" "pgpool" "name" "postgresql-ha-pgpool" "account" "pgpool" "image" "postgresql" -}}
{{- $env := merge (deepCopy $values.env) (dict "BACKENDS" (include "blinkchamber.postgresqlPods" $) "PEERS" (include "blinkchamber.pgpoolPods" $) "ALLOWED_NETWORK" .Values.network.clients) -}}
{{ include "blinkchamber.filesMap" $pgpool }}
---
{{ include "blinkchamber.account" $pgpool }}
---
{{ include "blinkchamber.statefulset" (merge (include "blinkchamber.servedProbes" . | fromJson) (dict "env" $env
  "service" "postgresql-ha-pgpool-headless" "replicas" $values.replicaCount "run" "/var/run/postgresql"
  "secrets" (include "blinkchamber.databasePasswords" . | fromJsonArray)
  "ports" (dict "postgresql" 5432 "restarts" 9181) "stopDelay" 3) $pgpool) }}
---
{{ include "blinkchamber.budget" (merge (dict "budget" "maxUnavailable: 1") $pgpool) }}
---
{{ include "blinkchamber.service" (merge (dict "service" "postgresql-ha-pgpool-headless" "headless" true "ports" (dict "postgresql" 5432)) $pgpool) }}
---
{{ include "blinkchamber.service" (merge (dict "service" "postgresql-ha-pgpool" "ports" (dict "postgresql" 5432)) $pgpool) }}
