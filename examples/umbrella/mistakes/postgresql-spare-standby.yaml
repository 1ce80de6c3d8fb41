# A commit waits for a standby, but a new primary has none.
postgresql:
  replicas: 2
