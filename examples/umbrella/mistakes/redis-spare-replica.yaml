# A master needs two replicas, but a new master has only one.
redis:
  minReplicasToWrite: 2
