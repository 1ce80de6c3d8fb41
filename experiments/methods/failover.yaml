name: ${component}-failover
event: the ${title} service fails over
description: >-
  The platform file's `failover` command runs, or a person starts the failover. Only the endpoint is watched, and
  another server must answer there afterwards.
hits: [leader]
tags: [failover, through-endpoint, default, one-component, leader-goes-once]
ends: by-itself
steps:
  - name: have the ${title} service fail over
    action: failover
    arguments: {victim: "${victim}", ttl: "${ttl}"}
