title: The Vault leader is killed, and then its successor during the promotion
description: >-
  SIGKILL for the leader. The winner of the election is killed too, before it is active. The servers must elect again
  once two of them run.
tags: [vault, raft, kill, local, staged, one-component, second-at-a-stage, heals-itself]
contributions: {reliability: high, availability: high}
extensions:
  - {name: chaosblink, round_takes_s: 50, hunt_at: [promoting]}
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

configuration:
  stage: promoting
  delay: 0

method:
  - type: action
    name: kill the leader, and the candidate at the stage
    provider:
      type: python
      module: chaosblink.actions
      func: staged
      arguments: {victim: vault/leader, fault: kill, stage: "${stage}", delay_s: "${delay}", then: kill, whom: candidate}
  - type: probe
    name: three voters again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: vault, within: 60}}
