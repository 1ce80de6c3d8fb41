title: A Vault standby is killed
description: >-
  SIGKILL for every process of one standby, drawn by the seed; it stays down for 10 s. The leader and the other standby
  are a majority: no write may fail and the leader may not change. The standby then restarts, unseals itself and votes
  again without help.
tags: [vault, raft, kill, one-component, leader-untouched, held-then-undone]
contributions: {reliability: high, availability: high}
extensions: [{name: chaosblink, round_takes_s: 45}]
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

method:
  - type: action
    name: kill one standby
    provider: {type: python, module: chaosblink.actions, func: kill, arguments: {victim: vault/standby, stays_down: true}}
    pauses: {after: 10}
  - type: action
    name: let it run again
    provider: {type: python, module: chaosblink.actions, func: revert}
  - type: probe
    name: three voters again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: vault, within: 30}}
