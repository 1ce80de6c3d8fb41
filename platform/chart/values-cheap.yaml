# Local and kind platforms get these values, which leave two cores room for failovers. They are not safe for real users.
zitadel:
  env: {BCRYPT_COST: "4"}
postgresql-ha:
  postgresql:
    env: {PG_AUTHENTICATION: md5}
  pgpool:
    env: {PG_AUTHENTICATION: md5}
redis:
  sentinel: {auth: false}
servers:
  webmail:
    env: {BCRYPT_COST: "4"}
tls: {everywhere: false}
