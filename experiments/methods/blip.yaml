name: ${server}-blip
event: ${the_server} stalls for a moment
description: >-
  Every process of the leader stands still briefly, as when its machine is migrated. Timeouts that are too short turn
  that into a failover, which costs more than the stall.
hits: [leader]
tags: [freeze, one-component, leader-impaired]
ends: after-its-steps
configuration: {seconds: 2}
steps:
  - name: freeze ${the_server} briefly
    action: pause_briefly
    arguments: {victim: "${victim}", ttl: "${ttl}", seconds: "${seconds}"}
