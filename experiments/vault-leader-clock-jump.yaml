title: The clock of the Vault leader jumps
description: >-
  The leader's wall clock jumps five minutes ahead, and later back. Raft's timeouts use the monotonic clock, so the
  leader must not change.
tags: [vault, raft, clock, local, one-component, leader-impaired, held-then-undone]
contributions: {reliability: high, availability: high}
extensions: [{name: chaosblink, round_takes_s: 60}]
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

method:
  - type: action
    name: set the leader's clock ahead for 15 s
    provider: {type: python, module: chaosblink.actions, func: clock_jump, arguments: {victim: vault/leader, seconds: 300}}
    pauses: {after: 15}
  - type: action
    name: set the clock right
    provider: {type: python, module: chaosblink.actions, func: revert}
  - type: probe
    name: vault is redundant again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: vault, within: 90}}
