name: ${component}-disk-loss-without-leader
event: a ${title} follower comes back empty while the leader is down
description: The disk of a follower is replaced while the leader is down. An empty server must not lead.
ends: after-its-steps
steps:
  - name: take ${the_server} away
    action: kill
    arguments: {victim: "${victim}", ttl: "${ttl}", stays_down: true}
  - name: replace the disk of a follower
    action: disk_loss
    arguments: {victim: "${follower}", ttl: "${ttl}"}
    pauses: {after: 10}
