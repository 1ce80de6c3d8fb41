# A change that replaces the pods of PostgreSQL and Redis, to rehearse an upgrade. README.md has the command.
postgresql-ha:
  postgresql: {resources: {limits: {memory: 6Gi}}}
redis:
  replica: {resources: {limits: {memory: 3Gi}}}
