persistence: {enabled: true, size: 8Gi}
postgresql:
  replicaCount: 3
  repmgrFenceOldPrimary: false
  podAntiAffinityPreset: soft
  podAnnotations: {}
  automountServiceAccountToken: false
  initdbScripts: {}
  pdb: {create: true, maxUnavailable: 1}
pgpool: {replicaCount: 1, podAnnotations: {}, automountServiceAccountToken: false}
