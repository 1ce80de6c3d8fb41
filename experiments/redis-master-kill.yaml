title: The master of a Redis set is killed
description: >-
  SIGKILL for the master of one set. The Sentinels must agree that it is down and promote its replica, once. Writes then
  wait until the old master is back as a replica, because a set accepts no write that only one server would have
  (min-replicas-to-write). This wait is the price of a second copy, and part of the outage. Logins must not notice:
  they try the cache first and fall back to the database. The writers send WAIT after each write, as applications must
  if they cannot afford a loss: Redis answers before its replica has the write.
tags: [redis, sentinel, kill, default, one-component, leader-goes-once, leader-killed, heals-itself]
contributions: {reliability: high, availability: high}
extensions: [{name: chaosblink, round_takes_s: 45, redis_wait: true}]
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

configuration:
  # Which of the three sets: 1 is identity's cache and the event queues.
  set: {type: env, key: CHAOSBLINK_SET, default: "1"}

method:
  - type: action
    name: kill the master of the set
    provider: {type: python, module: chaosblink.actions, func: kill, arguments: {victim: "redis/master@${set}"}}
  - type: probe
    name: the set has its replica again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: redis, within: 30}}
