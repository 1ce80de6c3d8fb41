sentinel: {enabled: true, quorum: 2}
replica:
  replicaCount: 3
  configuration: ""
  podAntiAffinityPreset: soft
  podAnnotations: {}
  automountServiceAccountToken: false
  persistence: {enabled: true}
  pdb: {create: true, maxUnavailable: 1}
