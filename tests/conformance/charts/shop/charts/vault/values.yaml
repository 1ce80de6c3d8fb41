injector: {replicas: 1, podDisruptionBudget: {}}
server:
  dataStorage: {enabled: true, size: 1Gi}
  service: {publishNotReadyAddresses: true}
  livenessProbe: {enabled: false, path: "/v1/sys/health?standbyok=true"}
  ha:
    replicas: 3
    disruptionBudget: {enabled: true, maxUnavailable: 1}
    config: |
      storage "consul" { address = "HOST_IP:8500" }
      service_registration "kubernetes" {}
    raft:
      enabled: false
      config: |
        storage "raft" { path = "/vault/data" }
