# The values of the owner's document, with one key for each chart. Everything else is the chart's default.
postgresql-ha:
  postgresql: {replicaCount: 3}
  pgpool: {replicaCount: 2}
redis:
  architecture: replication
  master: {replicaCount: 3}
  replica: {replicaCount: 3}
  sentinel: {enabled: true, replicaCount: 3}
