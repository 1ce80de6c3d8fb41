# All three Sentinels must agree, but one of them is in the master's pod.
redis:
  sentinel:
    quorum: 3
postgresql: {enabled: false}
openbao: {enabled: false}
zitadel: {enabled: false}
