name: ${server}-isolate
event: ${the_server} is cut off from all but the clients
description: >-
  All packets between the server and its peers are dropped. Unless `clients` is true, clients still reach it, so they
  are on the side of the partition on which writes can be lost.
hits: [leader, follower, server]
tags: [partition, one-component]
leader_tags: [default-once, leader-returns]
other_tags: [leader-untouched]
ends: after-the-failover
configuration: {clients: false} # true cuts the clients off too
steps:
  - name: cut ${the_server} off
    action: isolate
    arguments: {victim: "${victim}", ttl: "${ttl}", clients: "${clients}"}
