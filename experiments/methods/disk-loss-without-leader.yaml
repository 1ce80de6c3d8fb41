name: ${component}-disk-loss-without-leader
event: a ${title} follower comes back empty while the leader is down
description: The disk of a follower is replaced while the leader is down. An empty server must not lead.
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
    provider: {type: python, module: chaosblink.actions, func: disk_loss, arguments: {victim: "${follower}", ttl: "${ttl}"}}
    pauses: {after: 10}
