image: blinkchamber.test/openbao:local
replicas: 3
storage: 1Gi
