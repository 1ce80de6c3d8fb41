# One of two voters is no majority.
openbao:
  replicas: 2
postgresql: {enabled: false}
redis: {enabled: false}
zitadel: {enabled: false}
