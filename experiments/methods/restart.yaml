name: ${server}-restart
event: ${the_server} restarts in place
description: SIGKILL for the leader, which restarts at once. It may be back before its peers have replaced it.
hits: [leader]
tags: [kill, one-component, leader-goes-once, restarted]
ends: after-the-restart
steps:
  - name: kill ${the_server}
    action: kill
    arguments: {victim: "${victim}", ttl: "${ttl}"}
