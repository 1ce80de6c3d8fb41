title: The master of a Redis set is frozen
description: >-
  SIGSTOP for the master of one set for 15 s. The Sentinels promote its replica, which then has no replica of its own
  and refuses writes until the old master resumes and follows it. With one replica per master, this is the price of
  losing no data. Reads and logins continue. The old master must not accept a write after it resumes. The writers
  send WAIT after each write, because Redis answers before its replica has it.
tags: [redis, sentinel, freeze, one-component, leader-returns, held-then-undone]
contributions: {reliability: high, availability: high}
extensions: [{name: chaosblink, round_takes_s: 80, redis_wait: true}]
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

configuration:
  # Which of the three sets: 1 is identity's cache and the event queues.
  set: {type: env, key: CHAOSBLINK_SET, default: "1"}

method:
  - type: action
    name: freeze the master of the set for 15 s
    provider: {type: python, module: chaosblink.actions, func: pause, arguments: {victim: "redis/master@${set}"}}
    pauses: {after: 15}
  - type: action
    name: thaw it
    provider: {type: python, module: chaosblink.actions, func: revert}
  - type: probe
    name: every set has its replica again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: redis, within: 60}}
