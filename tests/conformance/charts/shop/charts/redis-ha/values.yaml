replicas: 3
hardAntiAffinity: true
podDisruptionBudget: {}
persistentVolume: {enabled: true}
sentinel: {quorum: 2}
redis: {config: {min-replicas-to-write: 1}}
