title: The Vault leader is frozen
description: >-
  SIGSTOP for every process of the leader for 15 s. It still accepts connections and never answers. The standbys elect
  one of them meanwhile. When it resumes, it must step down before it acknowledges any write, and vote again.
tags: [vault, raft, freeze, one-component, leader-returns, held-then-undone]
contributions: {reliability: high, availability: high}
extensions: [{name: chaosblink, round_takes_s: 65}]
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

method:
  - type: action
    name: freeze the leader for 15 s
    provider: {type: python, module: chaosblink.actions, func: pause, arguments: {victim: vault/leader}}
    pauses: {after: 15}
  - type: action
    name: thaw it
    provider: {type: python, module: chaosblink.actions, func: revert}
  - type: probe
    name: three voters again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: vault, within: 60}}
