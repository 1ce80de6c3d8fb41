apiVersion: apps/v1
kind: Deployment
metadata: {name: pgpool}
spec:
  replicas: {{ .Values.pgpool.replicaCount }}
  template:
    metadata: {annotations: {{ toJson .Values.pgpool.podAnnotations }}}
    spec:
      automountServiceAccountToken: {{ .Values.pgpool.automountServiceAccountToken }}
      containers: [{name: pgpool, image: example.test/pgpool:4}]
