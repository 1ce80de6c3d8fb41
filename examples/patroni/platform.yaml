postgresql:
  containers: [patroni-db1, patroni-db2, patroni-db3]
  service: 127.0.0.1:15432  # HAProxy
  username: postgres
  dbname: postgres
  account: {password: "container:PATRONI_SUPERUSER_PASSWORD"}
  back_within: 60s  # Patroni waits up to 30 s for its leader
servers:  # no stores; only experiments such as each-server-kill touch them
  etcd: {containers: [patroni-etcd]}
  haproxy: {containers: [patroni-haproxy]}
experiments:
  watched-maintenance: {back_within: 20s}  # planned work should not wait for Patroni's timeout
