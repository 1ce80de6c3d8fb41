title: The Redis master is killed, and then its successor at its first write
description: >-
  SIGKILL for the master. Its successor is killed too, as soon as the old master has become its replica and writes are
  accepted. No write that WAIT confirmed may be lost.
tags: [redis, sentinel, kill, local, staged, one-component, second-at-a-stage, heals-itself]
contributions: {reliability: high, availability: high}
extensions:
  - {name: chaosblink, round_takes_s: 50, redis_wait: true, hunt_at: [first-write, rejoining]}
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

configuration:
  set: {type: env, key: CHAOSBLINK_SET, default: "1"}
  stage: first-write
  delay: 0

method:
  - type: action
    name: kill the master, and its successor at the stage
    provider:
      type: python
      module: chaosblink.actions
      func: staged
      arguments: {victim: "redis/master@${set}", fault: kill, stage: "${stage}", delay_s: "${delay}", then: kill, whom: candidate}
  - type: probe
    name: every set has its replica again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: redis, within: 60}}
