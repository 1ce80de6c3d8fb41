title: The PostgreSQL primary loses packets
description: >-
  5 % of the packets to and from the primary are dropped. Commits and health checks wait for retransmissions and may
  time out, but no acknowledged write may be lost.
tags: [postgresql, pgpool, repmgr, network, local, one-component, leader-impaired, held-then-undone]
contributions: {reliability: high, availability: high}
extensions: [{name: chaosblink, round_takes_s: 60}]
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

steady-state-hypothesis:
  title: One primary, every standby streaming, logins succeed
  probes:
    - type: probe
      name: the platform is steady
      tolerance: true
      provider: {type: python, module: chaosblink.probes, func: steady, arguments: {components: [postgresql, pgpool]}}

method:
  - type: action
    name: drop some of the primary's packets for 15 s
    provider: {type: python, module: chaosblink.actions, func: packet_loss, arguments: {victim: postgresql/primary, percent: 5}}
    pauses: {after: 15}
  - type: action
    name: mend the network
    provider: {type: python, module: chaosblink.actions, func: revert}
  - type: probe
    name: postgresql is redundant again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: postgresql, within: 90}}
  - type: probe
    name: pgpool is redundant again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: pgpool, within: 90}}
