name: ${server}-one-way
event: ${the_server} can send but not receive
description: >-
  All packets to the leader are dropped, while its own still arrive. It must not keep its peers from replacing it.
hits: [leader]
tags: [partition, one-component, leader-returns]
ends: after-the-failover
steps:
  - name: drop all packets to ${the_server}
    action: isolate
    arguments: {victim: "${victim}", ttl: "${ttl}", outbound: false}
