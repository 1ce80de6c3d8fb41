name: ${component}-failover
event: the ${title} service fails over
description: >-
  The platform file's `failover` command runs, or a person starts the failover. Only the endpoint is watched, and
  another server must answer there afterwards.
hits: [leader]
tags: [failover, through-endpoint, default, one-component, leader-goes-once]
ends: by-itself
steps:
  - type: action
    name: have the ${title} service fail over
    provider: {type: python, module: chaosblink.actions, func: failover, arguments: {victim: "${victim}", ttl: "${ttl}"}}
