name: ${server}-kill
event: ${the_server} is killed
description: SIGKILL for every process of the server at once. Its machine stays up, and resets the connections.
hits: [leader, follower, server]
not_for: [identity]
tags: [kill, one-component]
leader_tags: [default, leader-goes-once, leader-killed]
other_tags: [leader-untouched]
kills: true
ends: after-the-failover
steps:
  - name: kill ${the_server}
    action: kill
    arguments: {victim: "${victim}", ttl: "${ttl}", stays_down: "${stays_down}"}
