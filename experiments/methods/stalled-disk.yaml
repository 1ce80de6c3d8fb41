name: ${server}-stalled-disk
event: each flush of ${the_server} takes 5 s
description: The leader still answers its peers, but hardly completes a write.
hits: [leader]
tags: [disk, one-component, leader-returns]
ends: after-the-failover
steps:
  - name: stall the disk of ${the_server}
    action: slow_disk
    arguments: {victim: "${victim}", ttl: "${ttl}", ms: 5000}
