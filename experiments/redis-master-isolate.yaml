title: The master of a Redis set is cut off from its peers, but not from its clients
description: >-
  All packets between the master of one set and the other servers are dropped for 15 s, while clients still reach it:
  the side of a partition on which writes can be lost. It acknowledges writes until its replica has been silent for
  min-replicas-max-lag. Those writes are lost when the other side fails over: at most the writes of max-lag + 2 s, which
  are counted. Then writes are refused until the set has both servers again; reads and logins continue.
tags: [redis, sentinel, partition, one-component, leader-returns, held-then-undone]
contributions: {reliability: high, availability: high}
extensions: [{name: chaosblink, round_takes_s: 80}]
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

configuration:
  # Which of the three sets: 1 is identity's cache and the event queues.
  set: {type: env, key: CHAOSBLINK_SET, default: "1"}

method:
  - type: action
    name: cut the master off from its peers for 15 s
    provider: {type: python, module: chaosblink.actions, func: isolate, arguments: {victim: "redis/master@${set}", clients: false}}
    pauses: {after: 15}
  - type: action
    name: mend the network
    provider: {type: python, module: chaosblink.actions, func: revert}
  - type: probe
    name: every set has its replica again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: redis, within: 60}}
