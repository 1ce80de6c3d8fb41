apiVersion: apps/v1
kind: Deployment
metadata: {name: injector}
spec:
  replicas: {{ .Values.injector.replicas }}
  template:
    metadata: {labels: {app: injector}}
    spec: {containers: [{name: injector, image: example.test/vault-k8s:1}]}
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata: {name: injector}
webhooks:
  - name: vault.hashicorp.com
    failurePolicy: Ignore
    clientConfig: {service: {name: injector, namespace: {{ .Release.Namespace }}}}
{{- include "service" (list "injector" "injector" 443) }}
{{- include "budget" (list "injector" .Values.injector.podDisruptionBudget.maxUnavailable) }}
