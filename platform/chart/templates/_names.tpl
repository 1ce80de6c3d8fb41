{{/* Names, labels and addresses. Every template here takes (dict "root" $ "component" NAME ...). */}}

{{/* The owner's namespaces; a component of `servers` may have another one, which its schedule shares. */}}
{{- define "blinkchamber.namespace" -}}
{{- $place := (get (dict "vault" "blinkchamber" "vault-setup" "blinkchamber" "injector" "blinkchamber" "zitadel-setup" "blinkchamber"
  "postgresql" "database" "pgpool" "database" "redis" "database" "sentinel" "database" "test" "database"
  "identity" "identity" "eventrelay" "identity" "edge" "ingress" "suite" "chaosblink") .component) -}}
{{- with get .root.Values.servers (trimSuffix "-schedule" .component) -}}{{- $place = .namespace | default "blinkchamber" -}}{{- end -}}
{{- required (printf "no such component: %s" .component) $place -}}
{{- end -}}

{{/* The labels that select a component's pods. */}}
{{- define "blinkchamber.selector" -}}
app.kubernetes.io/part-of: blinkchamber-platform
app.kubernetes.io/instance: {{ .root.Release.Name }}
app.kubernetes.io/component: {{ .component }}
{{- end -}}

{{- define "blinkchamber.labels" -}}
{{ include "blinkchamber.selector" . }}
app.kubernetes.io/managed-by: {{ .root.Release.Service }}
{{- end -}}

{{- define "blinkchamber.image" -}}
{{- $own := dict "repository" (printf "blinkchamber.test/%s" .image) "tag" .root.Chart.AppVersion -}}
{{- $image := get .root.Values.images .image | default $own -}}
{{ $image.repository }}:{{ $image.tag }}
{{- end -}}

{{/* A Service's full name, which is looked up once instead of with every search domain. */}}
{{- define "blinkchamber.host" -}}
{{ .service }}.{{ include "blinkchamber.namespace" . }}.svc.{{ .root.Values.clusterDomain }}
{{- end -}}

{{/* A StatefulSet's pods in the format of PEERS, "name=address ..."; also takes stem, service and count. */}}
{{- define "blinkchamber.pods" -}}
{{- $host := include "blinkchamber.host" . -}}
{{- $stem := .stem -}}
{{- $pods := list -}}
{{- range $ordinal := until (int .count) -}}
{{- $pods = append $pods (printf "%s-%d=%s-%d.%s" $stem $ordinal $stem $ordinal $host) -}}
{{- end -}}
{{- join " " $pods -}}
{{- end -}}

{{- define "blinkchamber.vaultPods" -}}
{{ include "blinkchamber.pods" (dict "root" . "component" "vault" "stem" "vault" "service" "vault-internal" "count" .Values.vault.server.ha.replicas) }}
{{- end -}}

{{- define "blinkchamber.postgresqlPods" -}}
{{ include "blinkchamber.pods" (dict "root" . "component" "postgresql" "stem" "postgresql-ha-postgresql" "service" "postgresql-ha-postgresql" "count" (index .Values "postgresql-ha").postgresql.replicaCount) }}
{{- end -}}

{{- define "blinkchamber.pgpoolPods" -}}
{{ include "blinkchamber.pods" (dict "root" . "component" "pgpool" "stem" "postgresql-ha-pgpool" "service" "postgresql-ha-pgpool-headless" "count" (index .Values "postgresql-ha").pgpool.replicaCount) }}
{{- end -}}

{{- define "blinkchamber.redisMasterPods" -}}
{{ include "blinkchamber.pods" (dict "root" . "component" "redis" "stem" "redis-master" "service" "redis-masters" "count" .Values.redis.master.replicaCount) }}
{{- end -}}

{{/* At least one replica per set; with an uneven number, a later change would move replicas between sets. */}}
{{- define "blinkchamber.redisReplicas" -}}
{{- $masters := int .Values.redis.master.replicaCount -}}
{{- $replicas := max $masters (int .Values.redis.replica.replicaCount) -}}
{{- if mod $replicas $masters -}}
{{- fail (printf "redis.replica.replicaCount: %d replicas cannot be shared evenly by %d masters" $replicas $masters) -}}
{{- end -}}
{{- $replicas -}}
{{- end -}}

{{- define "blinkchamber.redisReplicaPods" -}}
{{ include "blinkchamber.pods" (dict "root" . "component" "redis" "stem" "redis-replica" "service" "redis-replicas" "count" (include "blinkchamber.redisReplicas" .)) }}
{{- end -}}

{{/*
The secrets with the passwords of all users who log in through PgPool, as JSON. `helm upgrade --reuse-values` keeps the
values of an earlier release, which has no list of databases.
*/}}
{{- define "blinkchamber.databasePasswords" -}}
{{- $passwords := list "postgres-password" "pgpool-password" "zitadel-password" "chaos-password" -}}
{{- range (index .Values "postgresql-ha").databases | default (list "mail" "videoapp") }}{{ $passwords = append $passwords (printf "%s-password" .) }}{{ end -}}
{{ toJson $passwords }}
{{- end -}}

{{/* The master and the replicas of set 1: those whose number is divisible by the number of sets. */}}
{{- define "blinkchamber.redisSet1" -}}
{{- $pods := list -}}
{{- range $number, $pod := splitList " " (include "blinkchamber.redisReplicaPods" .) -}}
{{- if eq (mod $number (int $.Values.redis.master.replicaCount)) 0 -}}{{- $pods = append $pods $pod -}}{{- end -}}
{{- end -}}
{{ first (splitList " " (include "blinkchamber.redisMasterPods" .)) }} {{ join " " $pods }}
{{- end -}}

{{- define "blinkchamber.sentinelPods" -}}
{{ include "blinkchamber.pods" (dict "root" . "component" "sentinel" "stem" "redis-sentinel" "service" "redis-sentinel" "count" .Values.redis.sentinel.replicaCount) }}
{{- end -}}

{{/* Not empty if clients use the edge on their own node. The values of an earlier release lack the key. */}}
{{- define "blinkchamber.edgeOnEveryNode" -}}
{{- if and (dig "everyNode" true .Values.edge) (semverCompare ">=1.34-0" .Capabilities.KubeVersion.Version) }}yes{{ end -}}
{{- end -}}

{{/* The number of nodes that get an edge of their own: those that can run one now. `helm template` sees no nodes. */}}
{{- define "blinkchamber.edgeNodes" -}}
{{- $tolerated := list "chaosblink.io/suite" (ternary "node-role.kubernetes.io/control-plane" "" .Values.scheduling.tolerateControlPlane) -}}
{{- $count := 0 -}}
{{- if include "blinkchamber.edgeOnEveryNode" . -}}
{{- range (lookup "v1" "Node" "" "").items -}}
{{- $usable := true -}}
{{- range .spec.taints }}{{ $usable = and $usable (or (eq .effect "PreferNoSchedule") (has .key $tolerated)) }}{{ end -}}
{{- if $usable }}{{ $count = add1 $count }}{{ end -}}
{{- end -}}
{{- end -}}
{{- $count -}}
{{- end -}}

{{- define "blinkchamber.edges" -}}
{{- max (include "blinkchamber.edgeNodes" .) .Values.edge.replicaCount -}}
{{- end -}}

{{/* All instances of a component as in PEERS. A Deployment's pods have no DNS names, so they share one entry. */}}
{{- define "blinkchamber.instances" -}}
{{- $root := .root -}}
{{- $values := $root.Values -}}
{{- if eq .component "vault" -}}{{ include "blinkchamber.vaultPods" $root }}
{{- else if eq .component "postgresql" -}}{{ include "blinkchamber.postgresqlPods" $root }}
{{- else if eq .component "pgpool" -}}{{ include "blinkchamber.pgpoolPods" $root }}
{{- else if eq .component "redis" -}}{{ include "blinkchamber.redisMasterPods" $root }} {{ include "blinkchamber.redisReplicaPods" $root }}
{{- else if eq .component "sentinel" -}}{{ include "blinkchamber.sentinelPods" $root }}
{{- else if eq .component "identity" -}}identity={{ include "blinkchamber.host" (merge (dict "service" "zitadel-nodes") .) }}
{{- else if eq .component "edge" -}}{{ include "blinkchamber.pods" (merge (dict "stem" "edge" "service" "edge-nodes" "count" (include "blinkchamber.edges" $root)) .) }}
{{- else if eq .component "eventrelay" -}}{{ include "blinkchamber.pods" (merge (dict "stem" "eventrelay" "service" "eventrelay-nodes" "count" $values.eventrelay.replicaCount) .) }} {{ include "blinkchamber.pods" (merge (dict "stem" "eventconsumer" "service" "eventconsumer-nodes" "count" $values.eventrelay.consumer.replicaCount) .) }}
{{- else -}}
{{- with get (include "blinkchamber.servers" $root | fromJson) .component -}}
{{ include "blinkchamber.pods" (merge (dict "stem" $.component "service" (printf "%s-nodes" $.component) "count" .replicaCount) $) }}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* The enabled entries of `servers` for clusters, as JSON. */}}
{{- define "blinkchamber.servers" -}}
{{- $on := dict -}}
{{- range $name, $server := .Values.servers -}}
{{- if and (not $server.onlyOn) (get $.Values ($server.part | default "") | default (dict "enabled" true)).enabled -}}{{- $_ := set $on $name $server -}}{{- end -}}
{{- end -}}
{{ toJson $on }}
{{- end -}}

{{/* A component's files: those of the local target, and for a store the server of its readiness. */}}
{{- define "blinkchamber.files" -}}
{{- $shared := ternary "tls" "tls,kms" (empty (include "blinkchamber.hashicorpImage" .)) -}}
{{- if has .component (list "postgresql" "pgpool" "redis" "sentinel") }}{{ $shared = print $shared ",readiness" }}{{ end -}}
{{ (.root.Files.Glob (printf "files/{%s,%s}/*" $shared (.files | default .component))).AsConfig }}
{{- end -}}

{{/* The image of a component that runs HashiCorp Vault; empty for all others, and with OpenBao. */}}
{{- define "blinkchamber.hashicorpImage" -}}
{{- if eq (.root.Values.vault.product | default "") "vault" -}}
{{- get (dict "vault" "vault" "backup" "backup-vault") .component -}}
{{- end -}}
{{- end -}}
