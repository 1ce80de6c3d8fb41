title: The Redis master is killed, and then its successor during the promotion
description: >-
  SIGKILL for the master. Its replica is killed too, just after its promotion and before the Sentinels have seen that.
  One of the two must lead again with every write that WAIT confirmed.
tags: [redis, sentinel, kill, local, staged, one-component, second-at-a-stage, heals-itself]
contributions: {reliability: high, availability: high}
extensions:
  - {name: chaosblink, round_takes_s: 50, redis_wait: true, hunt_at: [promoting]}
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

configuration:
  set: {type: env, key: CHAOSBLINK_SET, default: "1"}
  stage: promoting
  delay: 0

method:
  - type: action
    name: kill the master, and the candidate at the stage
    provider:
      type: python
      module: chaosblink.actions
      func: staged
      arguments: {victim: "redis/master@${set}", fault: kill, stage: "${stage}", delay_s: "${delay}", then: kill, whom: candidate}
  - type: probe
    name: every set has its replica again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: redis, within: 60}}
