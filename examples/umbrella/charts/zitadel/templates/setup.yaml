{{- $name := print (include "umbrella.name" .) "-setup" }}
{{- $labels := include "umbrella.labels" (list . "setup") }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}
  annotations: {helm.sh/hook: "post-install,post-upgrade"}
spec:
  template:
    metadata: {labels: { {{ $labels }} }}
    spec:
      {{- include "umbrella.pod" $labels | nindent 6 }}
      serviceAccountName: {{ $name }}
      restartPolicy: Never
      volumes: {{- include "zitadel.volumes" . | nindent 8 }}
      containers:
        - name: store-token
          image: {{ .Values.image }}
          command: [bash, -c, {{ .Files.Get "files/store-token.sh" | quote }}]
          volumeMounts: {{- include "zitadel.mounts" . | nindent 12 }}
          env: {{- include "zitadel.env" . | nindent 12 }}
---
{{ include "umbrella.account" (list $name (dict "secrets" "create, patch")) }}
