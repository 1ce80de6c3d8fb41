name: ${component}-two-kill
event: two ${title} servers are killed at once
description: SIGKILL for two servers at once, chosen at random. They stay down for a while.
ends: after-a-while
steps:
  - name: kill two servers
    action: kill
    arguments: {victim: "${component}/any:2", ttl: "${ttl}", stays_down: true}
