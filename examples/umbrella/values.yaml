# Each part has its further values in charts/NAME/values.yaml.
postgresql:
  enabled: true
redis:
  enabled: true
openbao:
  enabled: true
zitadel:
  enabled: true # it needs postgresql and redis
