# Replication and timeouts are Patroni's defaults. Names and accounts come from compose.yaml.
scope: example
restapi:
  listen: 0.0.0.0:8008
etcd3:
  hosts: etcd:2379
bootstrap:
  dcs:
    # synchronous_mode: true  # with this, no acknowledged write should be lost
    postgresql:
      use_pg_rewind: true  # or a former primary with writes of its own could not follow the new one
      pg_hba:
        - local all all trust
        - host all all all scram-sha-256
        - host replication replicator all scram-sha-256
  initdb: [data-checksums]
postgresql:
  listen: 0.0.0.0:5432
  data_dir: /var/lib/postgresql/data
  pgpass: /tmp/pgpass
