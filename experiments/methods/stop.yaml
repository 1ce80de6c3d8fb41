name: ${server}-stop
event: ${the_server} is stopped
description: The server is shut down cleanly, as for maintenance, and started again later.
hits: [leader, follower, server]
tags: [stop, one-component]
leader_tags: [leader-goes-once]
other_tags: [leader-untouched]
ends: after-the-failover
steps:
  - name: stop ${the_server}
    action: stop
    arguments: {victim: "${victim}", ttl: "${ttl}"}
