title: The Vault leader can send but not receive
description: >-
  All packets to the leader are dropped, while its own still arrive. It gets no replies and must step down, and must not
  keep the other two from electing a leader.
tags: [vault, raft, partition, one-component, leader-returns, held-then-undone]
contributions: {reliability: high, availability: high}
extensions: [{name: chaosblink, round_takes_s: 60}]
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

method:
  - type: action
    name: drop all packets to the leader for 15 s
    provider: {type: python, module: chaosblink.actions, func: isolate, arguments: {victim: vault/leader, outbound: false}}
    pauses: {after: 15}
  - type: action
    name: mend the network
    provider: {type: python, module: chaosblink.actions, func: revert}
  - type: probe
    name: vault is redundant again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: vault, within: 90}}
