title: The Vault leader is cut off
description: >-
  All packets to and from the leader are dropped for 15 s. It cannot reach a majority and steps down; the other two
  elect a leader. Meanwhile it may answer reads from its own outdated copy, but acknowledges no write.
tags: [vault, raft, partition, one-component, leader-returns, held-then-undone]
contributions: {reliability: high, availability: high}
extensions: [{name: chaosblink, round_takes_s: 65}]
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

method:
  - type: action
    name: cut the leader off for 15 s
    provider: {type: python, module: chaosblink.actions, func: isolate, arguments: {victim: vault/leader}}
    pauses: {after: 15}
  - type: action
    name: mend the network
    provider: {type: python, module: chaosblink.actions, func: revert}
  - type: probe
    name: three voters again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: vault, within: 60}}
