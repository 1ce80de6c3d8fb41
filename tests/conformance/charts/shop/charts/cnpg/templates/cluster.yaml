apiVersion: postgresql.cnpg.io/v1
kind: Cluster
metadata: {name: db, labels: {app.kubernetes.io/part-of: cloudnative-pg}}
spec: {{ toJson .Values.cluster }}
