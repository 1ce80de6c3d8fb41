name: ${server}-drain
event: the node of ${the_server} is drained
description: >-
  The node is cordoned and the platform's pods on it are evicted, in the order that disruption budgets allow.
hits: [leader, follower, server]
tags: [drain, kubernetes, every-store]
leader_tags: [leader-goes-once, leader-pod-deleted]
ends: after-the-failover
steps:
  - name: cordon the node and evict its pods
    action: drain
    arguments: {victim: "${victim}", ttl: "${ttl}"}
