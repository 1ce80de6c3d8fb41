{{/* The objects around a workload's pods. These templates take the arguments of "blinkchamber.pod" and "name". */}}

{{/* Pods are replaced one by one, but start in parallel, because after a power failure they need each other. */}}
{{/* "minReady" is the number of seconds that a rollout waits after each pod. */}}
{{- define "blinkchamber.statefulset" -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .name }}
  namespace: {{ include "blinkchamber.namespace" . }}
  labels:
    {{- include "blinkchamber.labels" . | nindent 4 }}
spec:
  replicas: {{ .replicas }}
  serviceName: {{ .service }}
  podManagementPolicy: Parallel
  {{- with .minReady }}
  minReadySeconds: {{ . }}
  {{- end }}
  selector:
    matchLabels:
      {{- include "blinkchamber.selector" . | nindent 6 }}
      {{- with .matchLabels }}
      {{- toYaml . | nindent 6 }}
      {{- end }}
  template:
    {{- include "blinkchamber.pod" . | nindent 4 }}
  {{- if eq (.data | default "emptyDir") "volume" }}
  volumeClaimTemplates:
    - metadata:
        name: data
        labels:
          {{- include "blinkchamber.selector" . | nindent 10 }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .root.Values.storage.className }}
        storageClassName: {{ . }}
        {{- end }}
        resources: {requests: {storage: {{ .storage | default (get .root.Values.storage .component) }}}}
  {{- end }}
{{- end -}}

{{/* Makes a "server" do a task ("kind") at a "time": a pod requests it through the volume of the first instance. */}}
{{- define "blinkchamber.schedule" -}}
{{- $name := printf "%s-%s" .server .kind -}}
{{- $one := dict "root" .root "component" (printf "%s-schedule" .server) "name" $name -}}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name }}
  namespace: {{ include "blinkchamber.namespace" $one }}
  labels:
    {{- include "blinkchamber.labels" $one | nindent 4 }}
spec:
  schedule: {{ .time | quote }}
  concurrencyPolicy: Forbid
  startingDeadlineSeconds: 600
  successfulJobsHistoryLimit: 2
  failedJobsHistoryLimit: 2
  jobTemplate:
    spec:
      backoffLimit: 0
      activeDeadlineSeconds: 3600
      template:
        {{- include "blinkchamber.pod" (merge (dict "account" .server "image" .image "files" .server "beside" .server
          "command" (list "/files/ask.sh" .kind) "restart" "Never" "size" "job" "data" "claim"
          "volumes" (printf "- {name: data, persistentVolumeClaim: {claimName: data-%s-0}}" .server)) $one) | nindent 8 }}
{{- end -}}

{{- define "blinkchamber.account" -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ .account }}
  namespace: {{ include "blinkchamber.namespace" . }}
  labels:
    {{- include "blinkchamber.labels" . | nindent 4 }}
automountServiceAccountToken: false
{{- end -}}

{{/* "budget" is minAvailable or maxUnavailable as YAML. */}}
{{- define "blinkchamber.budget" -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .name }}
  namespace: {{ include "blinkchamber.namespace" . }}
  labels:
    {{- include "blinkchamber.labels" . | nindent 4 }}
spec:
  {{- .budget | nindent 2 }}
  # A pod that is not ready may always be evicted.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      {{- include "blinkchamber.selector" . | nindent 6 }}
      {{- with .matchLabels }}
      {{- toYaml . | nindent 6 }}
      {{- end }}
{{- end -}}

{{- define "blinkchamber.filesMap" -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .component }}-files
  namespace: {{ include "blinkchamber.namespace" . }}
  labels:
    {{- include "blinkchamber.labels" . | nindent 4 }}
data:
  {{- include "blinkchamber.files" . | nindent 2 }}
{{- end -}}

{{/* "headless" publishes the pods' own addresses, also before they are ready, because peers need them then. */}}
{{- define "blinkchamber.service" -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ .service }}
  namespace: {{ include "blinkchamber.namespace" . }}
  labels:
    {{- include "blinkchamber.labels" . | nindent 4 }}
spec:
  {{- if .headless }}
  clusterIP: None
  publishNotReadyAddresses: true
  {{- end }}
  {{- with .type }}
  type: {{ . }}
  {{- end }}
  {{- if and .everyNode (not .headless) }}
  trafficDistribution: PreferSameNode
  {{- end }}
  selector:
    {{- include "blinkchamber.selector" . | nindent 4 }}
    {{- with .matchLabels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  ports:
    {{- range $name, $number := .ports }}
    - {name: {{ $name }}, port: {{ $number }}, targetPort: {{ $name }}}
    {{- end }}
{{- end -}}

{{/* Namespaced rights: "rules" (YAML) in "namespace" for the ServiceAccount of "component". */}}
{{- define "blinkchamber.rights" -}}
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ .account }}
  namespace: {{ .namespace }}
  labels:
    {{- include "blinkchamber.labels" . | nindent 4 }}
rules:
  {{- .rules | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ .account }}
  namespace: {{ .namespace }}
  labels:
    {{- include "blinkchamber.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ .account }}}
subjects:
  - {kind: ServiceAccount, name: {{ .account }}, namespace: {{ include "blinkchamber.namespace" . }}}
{{- end -}}
