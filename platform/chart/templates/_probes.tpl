{{/*
Probes. Readiness uses the same check as the local target (health.sh). Liveness only checks whether the process answers
at all, so that no server is killed because its peers fail, and allows a minute, so that a server survives being frozen
for a while.

The startup probe also runs health.sh, every 2 s, so that a server is ready soon. Until then liveness is off. The limit
of an hour only ends servers that never start, because a standby may wait long for a primary.

health.sh starts several processes, so readiness is then checked only every 10 s. No failover depends on it: PgPool,
Sentinels and the edge check the servers themselves. The stores' pods run it for an HTTP probe (files/readiness).

Liveness opens a connection every 2 s to speed up restarts. A kubelet delays the restart of a container that ended twice
within ten minutes, and checks again only when a probe's result changes, or after 10 to 15 s. Until then a Redis set
has only one server.
*/}}
{{- define "blinkchamber.execProbes" -}}
{{- $ready := .ready | default "exec: {command: [/files/health.sh]}" -}}
startupProbe:
  {{ $ready }}
  periodSeconds: 2
  timeoutSeconds: 5
  failureThreshold: 1800
readinessProbe:
  {{ $ready }}
  periodSeconds: 10
  timeoutSeconds: 10
  failureThreshold: 2
livenessProbe:
  tcpSocket: {port: {{ .port }}}
  periodSeconds: 2
  timeoutSeconds: 2
  failureThreshold: 30
{{- end -}}

{{/*
The same for a pod that answers with the result of its health.sh: "probes" and "command" for "blinkchamber.pod". Liveness
uses this port too: PostgreSQL forks for every connection, and PgPool's port is closed while there is no primary.
*/}}
{{- define "blinkchamber.servedProbes" -}}
{{- $probes := include "blinkchamber.execProbes" (dict "port" 9180 "ready" "httpGet: {path: /ready, port: 9180}") -}}
{{ toJson (dict "probes" $probes "command" (list "/files/serve.pl" "9180" "/files/start.sh")) }}
{{- end -}}

{{/* The same for servers whose health.sh is one HTTP request, which the kubelet sends itself, without a process. */}}
{{- define "blinkchamber.httpProbes" -}}
{{- $scheme := .scheme | default "HTTP" -}}
startupProbe:
  httpGet: {path: {{ .started | default .ready | quote }}, port: {{ .port }}, scheme: {{ $scheme }}}
  periodSeconds: 1
  timeoutSeconds: 2
  failureThreshold: 3600
readinessProbe:
  httpGet: {path: {{ .ready | quote }}, port: {{ .port }}, scheme: {{ $scheme }}}
  periodSeconds: {{ .every | default 2 }}
  timeoutSeconds: 2
  failureThreshold: 2
livenessProbe:
  httpGet: {path: {{ .alive | quote }}, port: {{ .port }}, scheme: {{ $scheme }}}
  {{- if .holdsSessions }}
  # Only the end of a hung server closes its clients' sessions. That takes about 20 s.
  periodSeconds: 4
  timeoutSeconds: 4
  terminationGracePeriodSeconds: 1
  {{- else }}
  periodSeconds: 15
  timeoutSeconds: 5
  {{- end }}
  failureThreshold: 4
{{- end -}}
