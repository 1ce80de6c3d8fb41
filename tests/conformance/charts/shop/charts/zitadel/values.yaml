replicaCount: 2
pdb: {enabled: false}
initJob: {annotations: {helm.sh/hook: pre-install}}
topologySpreadConstraints: []
