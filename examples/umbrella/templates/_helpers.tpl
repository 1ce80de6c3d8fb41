{{/* What the sub-charts share. */}}

{{- define "umbrella.name" -}}
{{ .Release.Name }}-{{ .Chart.Name }}
{{- end }}

{{/* The labels of a component, on one line. Takes (list . COMPONENT). */}}
{{- define "umbrella.labels" -}}
{{- $chart := first . -}}
app.kubernetes.io/name: {{ $chart.Chart.Name }}, app.kubernetes.io/instance: {{ $chart.Release.Name | quote }}, app.kubernetes.io/component: {{ last . }}
{{- end }}

{{/* A Secret's value of 32 random characters, which an upgrade keeps. Takes (list . SECRET KEY). */}}
{{- define "umbrella.password" -}}
{{- $installed := lookup "v1" "Secret" (first .).Release.Namespace (index . 1) -}}
{{ dig "data" (last .) (randAlphaNum 32 | b64enc) $installed }}
{{- end }}

{{/* Runs a pod without root, and on another node than its peers if there is one. Takes their labels. */}}
{{- define "umbrella.pod" -}}
enableServiceLinks: false
securityContext: {runAsNonRoot: true, runAsUser: 10001, runAsGroup: 10001, fsGroup: 10001, fsGroupChangePolicy: OnRootMismatch}
affinity:
  podAntiAffinity:
    preferredDuringSchedulingIgnoredDuringExecution:
      - weight: 100
        podAffinityTerm: {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: { {{ . }} }}}
{{- end }}

{{/* The volume claim of each server. Takes its size. */}}
{{- define "umbrella.claim" -}}
volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: {{ . }}}}}
{{- end }}

{{/* Lets a drain evict one pod at a time. Takes (list NAME LABELS). */}}
{{- define "umbrella.budget" -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: {{ first . }}}
spec: {maxUnavailable: 1, selector: {matchLabels: { {{ last . }} }}}
{{- end }}

{{/* A service account with rights in its namespace. Takes (list NAME (dict RESOURCE VERBS)). */}}
{{- define "umbrella.account" -}}
apiVersion: v1
kind: ServiceAccount
metadata: {name: {{ first . }}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: {{ first . }}}
rules:
  {{- range $resource, $verbs := last . }}
  - {apiGroups: [""], resources: [{{ $resource }}], verbs: [{{ $verbs }}]}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: {{ first . }}}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ first . }}}
subjects: [{kind: ServiceAccount, name: {{ first . }}}]
{{- end }}
