name: ${component}-all-kill
event: all ${title} servers are killed at once
description: >-
  SIGKILL for every server at once: a power cut, as far as processes can tell. A store that keeps its data only in
  memory loses all of it.
hits: [leader]
only_if_named: true
tags: [kill, power, one-component, leader-goes-once, restarted]
kills: true
ends: after-the-restart
steps:
  - name: kill every server
    action: kill
    arguments: {victim: "${component}/*", ttl: "${ttl}"}
