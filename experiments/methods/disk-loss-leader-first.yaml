name: ${component}-disk-loss-leader-first
event: a ${title} follower comes back empty after the leader
description: The leader and a follower are down. The leader starts first, and then the follower with an empty disk.
ends: after-its-steps
steps:
  - type: action
    name: take ${the_server} away
    provider:
      type: python
      module: chaosblink.actions
      func: kill
      arguments: {victim: "${victim}", ttl: "${ttl}", stays_down: true}
  - type: action
    name: replace the disk of a follower
    provider:
      type: python
      module: chaosblink.actions
      func: disk_loss
      arguments: {victim: "${follower}", ttl: "${ttl}", stays_down: true}
    pauses: {after: 5}
  - type: action
    name: let ${the_server} start
    provider: {type: python, module: chaosblink.actions, func: revert, arguments: {victim: "${victim}"}}
    pauses: {after: 5}
