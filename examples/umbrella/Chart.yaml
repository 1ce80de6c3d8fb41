apiVersion: v2
name: umbrella
description: PostgreSQL, Redis, OpenBao and logins, each of which survives the loss of one server
version: 1.0.0
dependencies:
  - {name: postgresql, version: 1.0.0, condition: postgresql.enabled}
  - {name: redis, version: 1.0.0, condition: redis.enabled}
  - {name: openbao, version: 1.0.0, condition: openbao.enabled}
  - {name: zitadel, version: 1.0.0, condition: zitadel.enabled}
