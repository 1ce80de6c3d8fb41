# Bitnami has moved the images that these charts name to `bitnamilegacy`. The tags remain the charts' own.
postgresql-ha:
  global: {security: {allowInsecureImages: true}}
  postgresql: {image: {repository: bitnamilegacy/postgresql-repmgr}}
  pgpool: {image: {repository: bitnamilegacy/pgpool}}
redis:
  global: {security: {allowInsecureImages: true}}
  image: {repository: bitnamilegacy/redis}
  sentinel: {image: {repository: bitnamilegacy/redis-sentinel}}
