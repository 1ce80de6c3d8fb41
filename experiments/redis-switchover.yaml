title: The master of a Redis set hands over
description: >-
  The master of one set is asked to hand over, as before maintenance. Writes wait until its replica has them all. Then
  the Sentinels promote the replica, and the old master follows it at once, since a set accepts no write that only one
  server would have.
tags: [redis, sentinel, switchover, default, one-component, leader-goes-once, heals-itself]
contributions: {reliability: high, availability: high}
extensions: [{name: chaosblink, round_takes_s: 45, rounds: 2}]
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

configuration:
  # Which of the three sets: 1 is identity's cache and the event queues.
  set: {type: env, key: CHAOSBLINK_SET, default: "1"}

method:
  - type: action
    name: have the master of the set hand over
    provider: {type: python, module: chaosblink.actions, func: switchover, arguments: {victim: "redis/master@${set}"}}
  - type: probe
    name: the set has its replica again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: redis, within: 30}}
