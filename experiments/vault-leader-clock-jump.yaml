title: The clock of the Vault leader jumps
description: >-
  The leader's wall clock jumps five minutes ahead, and later back. Raft's timeouts use the monotonic clock, so the
  leader must not change.
tags: [vault, raft, clock, local, one-component, leader-impaired, held-then-undone]
extensions: [{name: chaosblink, ends: after-its-steps, round_takes_s: 60}]
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

method:
  - type: action
    name: set the leader's clock ahead for 15 s
    provider: {type: python, module: chaosblink.actions, func: clock_jump, arguments: {victim: vault/leader, seconds: 300}}
    pauses: {after: 15}
