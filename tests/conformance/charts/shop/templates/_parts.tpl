{{- define "service" }}
---
apiVersion: v1
kind: Service
metadata: {name: {{ index . 0 }}}
spec: {selector: {app: {{ index . 1 }}}, ports: [{port: {{ index . 2 }}}]}
{{- end }}

{{- define "budget" }}
{{- if index . 1 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: {{ index . 0 }}}
spec: {selector: {matchLabels: {app: {{ index . 0 }}}}, maxUnavailable: {{ index . 1 }}}
{{- end }}
{{- end }}

{{- define "apart" }}{{ if . }}affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {}, topologyKey: kubernetes.io/hostname}]}}{{ end }}{{ end }}

{{- define "data" }}{name: data, {{ if . }}hostPath: {path: /data}{{ else }}emptyDir: {}{{ end }}}{{ end }}
