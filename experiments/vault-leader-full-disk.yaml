title: The disk of the Vault leader is full
description: >-
  Every write of the leader to its data files fails. It must not acknowledge what it could not store, and must catch up
  when there is space again.
tags: [vault, raft, disk, local, one-component, leader-impaired, held-then-undone]
extensions: [{name: chaosblink, ends: after-its-steps, round_takes_s: 60}]
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

method:
  - type: action
    name: fill the leader's disk for 15 s
    provider: {type: python, module: chaosblink.actions, func: full_disk, arguments: {victim: vault/leader}}
    pauses: {after: 15}
