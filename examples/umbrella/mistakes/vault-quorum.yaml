# One of two voters is no majority.
openbao:
  replicas: 2
