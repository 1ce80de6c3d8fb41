# A commit waits for a standby, but a new primary has none.
postgresql:
  replicas: 2
redis: {enabled: false}
openbao: {enabled: false}
zitadel: {enabled: false}
