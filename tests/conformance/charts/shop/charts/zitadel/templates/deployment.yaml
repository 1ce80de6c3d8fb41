apiVersion: apps/v1
kind: Deployment
metadata: {name: zitadel}
spec:
  replicas: {{ .Values.replicaCount }}
  selector: {matchLabels: {app: zitadel}}
  template:
    metadata: {labels: {app: zitadel, app.kubernetes.io/component: start}}
    spec:
      topologySpreadConstraints: {{ toJson .Values.topologySpreadConstraints }}
      containers: [{name: zitadel, image: example.test/zitadel:4, args: [start, --tlsMode, external], env: [{name: ZITADEL_DATABASE_POSTGRES_HOST, value: db-rw}]}]
---
apiVersion: batch/v1
kind: Job
metadata: {name: zitadel-init, annotations: {{ toJson .Values.initJob.annotations }}}
spec:
  template:
    metadata: {labels: {app.kubernetes.io/component: init}}
    spec:
      containers: [{name: zitadel, image: example.test/zitadel:4, args: [init], env: [{name: ZITADEL_DATABASE_POSTGRES_HOST, value: db-rw}]}]
{{- include "budget" (list "zitadel" (and .Values.pdb.enabled 1)) }}
