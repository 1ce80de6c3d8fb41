image: blinkchamber.test/redis:local
replicas: 3
storage: 1Gi
minReplicasToWrite: 1 # a master with fewer replicas refuses writes
sentinel:
  quorum: 2
haproxy:
  image: blinkchamber.test/edge:local
  replicas: 2
