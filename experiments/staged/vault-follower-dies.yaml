title: The Vault leader is killed, and then the other standby during the failover
description: >-
  SIGKILL for the leader. The standby that voted for its successor is killed too, right after the election. The new
  leader has no majority until one of the two victims is back.
tags: [vault, raft, kill, local, staged, one-component, second-at-a-stage, heals-itself]
contributions: {reliability: high, availability: high}
extensions:
  - {name: chaosblink, round_takes_s: 50, hunt_at: [detected, promoting, first-write, rejoining]}
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

configuration:
  stage: promoting
  delay: 0

method:
  - type: action
    name: kill the leader, and the other standby at the stage
    provider:
      type: python
      module: chaosblink.actions
      func: staged
      arguments: {victim: vault/leader, fault: kill, stage: "${stage}", delay_s: "${delay}", then: kill, whom: follower}
  - type: probe
    name: three voters again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: vault, within: 60}}
