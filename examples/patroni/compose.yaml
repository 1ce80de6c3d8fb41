# Three PostgreSQL servers under Patroni, with one etcd and HAProxy in front. Ports are published on loopback only.
name: chaosblink-patroni

x-image: &image
  image: localhost/chaosblink-patroni
  pull_policy: never
  restart: always

x-patroni: &patroni
  <<: *image
  command: [patroni, /etc/patroni.yaml]
  volumes: ["./patroni.yaml:/etc/patroni.yaml:ro,z"]

x-accounts: &accounts
  PATRONI_SUPERUSER_USERNAME: postgres
  PATRONI_SUPERUSER_PASSWORD: ${PATRONI_PASSWORD:?choose a password for the servers}
  PATRONI_REPLICATION_USERNAME: replicator
  PATRONI_REPLICATION_PASSWORD: ${PATRONI_PASSWORD}

services:
  etcd:
    <<: *image
    container_name: patroni-etcd
    command: etcd --listen-client-urls=http://0.0.0.0:2379 --advertise-client-urls=http://etcd:2379
  db1:
    <<: *patroni
    container_name: patroni-db1
    environment:
      <<: *accounts
      PATRONI_NAME: db1
      PATRONI_POSTGRESQL_CONNECT_ADDRESS: db1:5432
      PATRONI_RESTAPI_CONNECT_ADDRESS: db1:8008
    ports: ["127.0.0.1:15433:5432"]
  db2:
    <<: *patroni
    container_name: patroni-db2
    environment:
      <<: *accounts
      PATRONI_NAME: db2
      PATRONI_POSTGRESQL_CONNECT_ADDRESS: db2:5432
      PATRONI_RESTAPI_CONNECT_ADDRESS: db2:8008
    ports: ["127.0.0.1:15434:5432"]
  db3:
    <<: *patroni
    container_name: patroni-db3
    environment:
      <<: *accounts
      PATRONI_NAME: db3
      PATRONI_POSTGRESQL_CONNECT_ADDRESS: db3:5432
      PATRONI_RESTAPI_CONNECT_ADDRESS: db3:8008
    ports: ["127.0.0.1:15435:5432"]
  haproxy:
    <<: *image
    container_name: patroni-haproxy
    command: [haproxy, -db, -f, /etc/haproxy/haproxy.cfg]
    volumes: ["./haproxy.cfg:/etc/haproxy/haproxy.cfg:ro,z"]
    ports: ["127.0.0.1:15432:5432"]
