name: ${component}-switchover
event: ${the_server} hands over
description: The leader is asked to hand over, as before maintenance.
hits: [leader]
tags: [switchover, one-component, leader-goes-once]
ends: by-itself
steps:
  - type: action
    name: have ${the_server} hand over
    provider: {type: python, module: chaosblink.actions, func: switchover, arguments: {victim: "${victim}", ttl: "${ttl}"}}
