title: The Vault leader hands over twenty times in a row
description: >-
  Each leader hands over as soon as all three servers vote again, as in a week of releases. No write may be lost, and no
  handover may take longer than the first.
tags: [vault, raft, switchover, one-component, many-switchovers]
contributions: {reliability: high, availability: high, security: low}
extensions: [{name: chaosblink, round_takes_s: 240, rounds: 1}]
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

method:
  - type: action
    name: have the leader hand over
    provider: {type: python, module: chaosblink.actions, func: switchover, arguments: {victim: vault/leader, times: 20}}
  - type: probe
    name: three voters again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: vault, within: 30}}
