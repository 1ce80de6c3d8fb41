name: ${server}-stalled-disk
event: the disk of ${the_server} stalls
description: Each flush takes 5 s. The leader still answers its peers, but hardly completes a write.
hits: [leader]
tags: [disk, one-component, leader-returns]
ends: after-the-failover
steps:
  - name: stall the disk of ${the_server}
    action: slow_disk
    arguments: {victim: "${victim}", ttl: "${ttl}", ms: 5000}
