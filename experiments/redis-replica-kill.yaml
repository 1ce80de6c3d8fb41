title: The replica of a Redis set is killed
description: >-
  SIGKILL for the replica of one set. Its master refuses writes until it is back, because a set accepts no write that
  only one server would have (min-replicas-to-write); reads continue. No other server may become master. Logins must not
  notice.
tags: [redis, sentinel, kill, one-component, leader-untouched, heals-itself]
contributions: {reliability: high, availability: high}
extensions: [{name: chaosblink, round_takes_s: 50}]
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

configuration:
  # Which of the three sets: 1 is identity's cache and the event queues.
  set: {type: env, key: CHAOSBLINK_SET, default: "1"}

method:
  - type: action
    name: kill the replica of the set
    provider: {type: python, module: chaosblink.actions, func: kill, arguments: {victim: "redis/replica@${set}"}}
  - type: probe
    name: every set has its replica again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: redis, within: 30}}
