name: ${component}-switchover
event: ${the_server} hands over
description: The leader is asked to hand over, as before maintenance.
hits: [leader]
tags: [switchover, one-component, leader-goes-once]
ends: by-itself
steps:
  - name: have ${the_server} hand over
    action: switchover
    arguments: {victim: "${victim}", ttl: "${ttl}"}
