name: ${component}-disk-loss
event: a ${title} follower comes back with an empty disk
description: The disk of a follower is replaced, and it must copy all data.
ends: by-itself
steps:
  - name: replace the disk of a follower
    action: disk_loss
    arguments: {victim: "${follower}", ttl: "${ttl}"}
