name: ${component}-disk-loss-leader-first
event: a ${title} follower comes back empty after the leader
description: The leader and a follower are down. The leader starts first, and then the follower with an empty disk.
ends: after-its-steps
steps:
  - name: take ${the_server} away
    action: kill
    arguments: {victim: "${victim}", ttl: "${ttl}", stays_down: true}
  - name: replace the disk of a follower
    action: disk_loss
    arguments: {victim: "${follower}", ttl: "${ttl}", stays_down: true}
    pauses: {after: 5}
  - name: let ${the_server} start
    action: revert
    arguments: {victim: "${victim}"}
    pauses: {after: 5}
