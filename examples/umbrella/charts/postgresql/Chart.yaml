apiVersion: v2
name: postgresql
description: PostgreSQL under Patroni, which keeps its leader's lock in Kubernetes
version: 1.0.0
