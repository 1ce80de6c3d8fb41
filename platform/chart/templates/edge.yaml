{{- if .Values.edge.enabled }}
{{- $edge := dict "root" $ "component" "edge" "name" "edge" "account" "edge" "image" "edge" -}}
{{/* A client that uses the edge on its own node never waits for one on a node that is lost. */}}
{{- $_ := set $edge "everyNode" (include "blinkchamber.edgeOnEveryNode" $) -}}
{{- $ports := dict "https" 443 "postgresql" 5432 "redis" 6379 "vault" 8200 -}}
{{- $nodes := include "blinkchamber.host" (dict "root" $ "component" "identity" "service" "zitadel-nodes") -}}
{{- $env := merge (deepCopy .Values.edge.env) (dict
  "IDENTITY_NODES" $nodes "VAULT" (include "blinkchamber.vaultPods" $) "PGPOOL" (include "blinkchamber.pgpoolPods" $)
  "SENTINELS" (include "blinkchamber.sentinelPods" $) "EDGE_RESOLVE" "true"
  "REDIS_SET1" (include "blinkchamber.redisSet1" $)) -}}
{{- if hasKey (include "blinkchamber.servers" . | fromJson) "videoapp" }}
{{- $_ := set $env "VIDEOAPP" (include "blinkchamber.instances" (dict "root" $ "component" "videoapp")) }}
{{- end -}}
{{- $_ := set $edge "token" true }}
{{- $_ := set $env "IDENTITY_SLICES" "/apis/discovery.k8s.io/v1/namespaces/identity/endpointslices?labelSelector=kubernetes.io/service-name=zitadel-nodes" }}
{{- if not .Values.zitadel.enabled }}
{{- $_ := set $env "ZITADEL_LOGIN" (printf "zitadel-login=%s" (include "blinkchamber.host" (dict "root" $ "component" "identity" "service" "zitadel-login"))) }}
{{- end -}}
{{- $probes := include "blinkchamber.httpProbes" (dict "port" 8404 "ready" "/healthz" "alive" "/healthz" "holdsSessions" true) -}}
{{ include "blinkchamber.filesMap" $edge }}
---
{{ include "blinkchamber.account" $edge }}
---
# As an ingress controller does, the edge drops a pod as soon as it is deleted (files/edge/nodes.lua).
{{ include "blinkchamber.rights" (merge (dict "namespace" "identity" "rules" "- {apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [watch]}") $edge) }}
---
{{ include "blinkchamber.statefulset" (merge (dict "env" $env "probes" $probes "service" "edge-nodes" "replicas" (include "blinkchamber.edges" $)
  "secrets" (list "redis-password") "tls" "edge-tls" "ports" (merge (dict "metrics" 8404) $ports) "stopDelay" 5
  "sysctls" "- {name: net.ipv4.ip_unprivileged_port_start, value: \"0\"}") $edge) }}
---
{{ include "blinkchamber.budget" (merge (dict "budget" "maxUnavailable: 1") $edge) }}
---
{{ include "blinkchamber.service" (merge (dict "service" "edge-nodes" "headless" true "ports" (merge (dict "metrics" 8404) $ports)) $edge) }}
---
{{ include "blinkchamber.service" (merge (dict "service" "edge" "type" .Values.edge.serviceType "ports" $ports) $edge) }}
{{- end }}
