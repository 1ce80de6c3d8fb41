# The platform file for the chart postgresql-ha.
postgresql:
  namespace: bitnami
  selector: app.kubernetes.io/name=postgresql-ha,app.kubernetes.io/component=postgresql
  service: postgresql-ha-pgpool:5432
  secret: postgresql-ha-postgresql
  username: postgres
  dbname: postgres
pooler:
  namespace: bitnami
  selector: app.kubernetes.io/name=postgresql-ha,app.kubernetes.io/component=pgpool
  port: 5432
  client: false  # the findings and known.yaml are for a partition that cuts off PgPool too
# Each PgPool has only 32 processes, and every new connection costs it a SCRAM login at each server.
rates: {connections: 1}
