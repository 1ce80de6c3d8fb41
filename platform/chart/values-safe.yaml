# Undoes values-cheap.yaml: with `-f` and this file, a local or kind platform gets the chart's own, safe values.
zitadel:
  env: {BCRYPT_COST: "12"}
postgresql-ha:
  postgresql:
    env: {PG_AUTHENTICATION: scram-sha-256}
  pgpool:
    env: {PG_AUTHENTICATION: scram-sha-256}
redis:
  sentinel: {auth: true}
servers:
  webmail:
    env: {BCRYPT_COST: "12"}
tls: {everywhere: true}
