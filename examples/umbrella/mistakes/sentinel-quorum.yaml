# All three Sentinels must agree, but one of them is in the master's pod.
redis:
  sentinel:
    quorum: 3
