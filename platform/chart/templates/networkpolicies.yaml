{{- if .Values.network.policies }}
{{- $part := "app.kubernetes.io/part-of: blinkchamber-platform" -}}
{{- range $namespace := list "blinkchamber" "database" "identity" "ingress" "mail" }}
---
# Only clients named in a policy below can reach a pod here.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: deny-by-default
  namespace: {{ $namespace }}
  labels:
    app.kubernetes.io/part-of: blinkchamber-platform
    app.kubernetes.io/managed-by: {{ $.Release.Service }}
spec:
  podSelector: {}
  policyTypes: [Ingress]
{{- end }}
---
# Databases need only DNS outside their namespace; the backup also copies Vault.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: stay-inside
  namespace: database
  labels:
    app.kubernetes.io/part-of: blinkchamber-platform
    app.kubernetes.io/managed-by: {{ .Release.Service }}
spec:
  podSelector:
    matchExpressions:
      - {key: app.kubernetes.io/component, operator: NotIn, values: [test, backup]}
  policyTypes: [Egress]
  egress:
    - to: [{podSelector: {}}]
    - to: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: kube-system}}}]
      ports: [{protocol: UDP, port: 53}, {protocol: TCP, port: 53}]
{{/* Allowed connections: component, port, client components (suite: its whole namespace; any: all clients). */}}
{{- $all := dict
  "vault" (dict "8200" (list "vault" "vault-setup" "identity" "edge" "suite") "8201" (list "vault"))
  "injector" (dict "8080" (list "any"))
  "postgresql" (dict "5432" (list "postgresql" "pgpool" "suite"))
  "pgpool" (dict "5432" (list "edge" "test" "suite") "9181" (list "edge"))
  "redis" (dict "6379" (list "redis" "sentinel" "edge" "suite"))
  "sentinel" (dict "26379" (list "sentinel" "redis" "edge" "suite"))
  "identity" (dict "8080" (list "edge" "suite"))
  "eventrelay" (dict "9464" (list "suite"))
  "edge" (dict "443" (list "any") "5432" (list "identity" "eventrelay" "test" "suite")
    "6379" (list "identity" "eventrelay" "test" "suite")
    "8200" (list "identity" "zitadel-setup" "test" "suite") "8404" (list "suite")) }}
{{- $servers := include "blinkchamber.servers" . | fromJson }}
{{- range $name, $server := $servers }}
{{- $rules := dict (toString $server.port) (concat (list $name "suite") ($server.clients | default list)) }}
{{- with $server.peerPort }}{{ $_ := set $rules (toString .) (list $name) }}{{ end }}
{{- range $server.ports }}{{ $_ := set $rules (toString .) (concat (list "suite") ($server.clients | default list)) }}{{ end }}
{{- $_ := set $all $name $rules }}
{{- end }}
{{- range $name, $server := $servers }}
{{- range $place := $server.reaches }}
{{- $component := first (splitList ":" $place) }}
{{- $port := last (splitList ":" $place) }}
{{- if not (or (hasKey $all $component) (hasKey $.Values.servers $component)) }}
{{- fail (printf "servers.%s.reaches: no such component: %s" $name $component) }}
{{- end }}
{{- with get $all $component }}{{/* otherwise the component is disabled */}}
{{- $_ := set . $port (append (get . $port | default list) $name) }}
{{- end }}
{{- end }}
{{- end }}
{{- range $component, $rules := $all }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $component }}
  namespace: {{ include "blinkchamber.namespace" (dict "root" $ "component" $component) }}
  labels:
    {{- include "blinkchamber.labels" (dict "root" $ "component" $component) | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "blinkchamber.selector" (dict "root" $ "component" $component) | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    {{- range $port, $clients := $rules }}
    {{- /* Peers may also use UDP: Alertmanagers tell each other that way which alerts they have sent. */}}
    {{- $peers := eq $port (toString (get (get $servers $component | default dict) "peerPort")) }}
    - ports: [{protocol: TCP, port: {{ $port }}}{{ if $peers }}, {protocol: UDP, port: {{ $port }}}{{ end }}]
      {{- if not (has "any" $clients) }}
      from:
        {{- range $client := $clients }}
        - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: {{ include "blinkchamber.namespace" (dict "root" $ "component" $client) }}}}
          {{- if ne $client "suite" }}
          podSelector: {matchLabels: {app.kubernetes.io/component: {{ $client }}}}
          {{- end }}
        {{- end }}
      {{- end }}
    {{- end }}
{{- end }}
{{- end }}
