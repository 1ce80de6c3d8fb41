title: The master of a Redis set is killed
description: >-
  SIGKILL for the master of one set. The Sentinels must agree that it is down and promote its replica, once. Writes then
  wait until the old master is back as a replica, because a set accepts no write that only one server would have
  (min-replicas-to-write). This wait is the price of a second copy, and part of the outage. Logins must not notice:
  they try the cache first and fall back to the database. The writers send WAIT after each write, as applications must
  if they cannot afford a loss: Redis answers before its replica has the write.
tags: [redis, sentinel, kill, default, one-component, leader-goes-once, leader-killed, heals-itself]
extensions: [{name: chaosblink, method: kill, round_takes_s: 45}]
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]
configuration: {set: {type: env, key: CHAOSBLINK_SET, default: "1"}}
method: []
