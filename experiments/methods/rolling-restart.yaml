name: ${component}-rolling-restart
event: each ${title} pod is replaced
description: The pods are replaced one after the other, each ready before the next goes, as in an upgrade.
hits: [leader, server]
tags: [restart, kubernetes, one-component, every-pod-replaced]
ends: by-itself
steps:
  - name: replace every pod
    action: rolling_restart
    arguments: {victim: "${component}/*", ttl: "${ttl}"}
