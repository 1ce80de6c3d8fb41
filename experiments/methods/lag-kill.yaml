name: ${server}-lag-kill
event: ${the_server} is killed while replication lags
description: >-
  For a moment, the followers receive nothing from the leader, while its clients go on writing. Once that lag is proven,
  the leader is killed. This shows what a crash under real load can lose.
hits: [leader]
tags: [lag, kill, one-component, leader-goes-once]
ends: after-the-failover
configuration: {seconds: 1}
steps:
  - name: let the followers lag, then kill ${the_server}
    action: lag_then_kill
    arguments: {victim: "${victim}", ttl: "${ttl}", seconds: "${seconds}"}
