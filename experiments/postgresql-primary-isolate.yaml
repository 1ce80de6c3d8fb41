title: The PostgreSQL primary is cut off
description: >-
  All packets to and from the primary are dropped for 25 s. It keeps running alone, cannot acknowledge a commit without
  a standby, and must stop itself within its fencing time. A standby is promoted meanwhile. When the network is back the
  old primary must rejoin as a standby.
tags: [postgresql, pgpool, repmgr, partition, one-component, leader-returns, held-then-undone]
contributions: {reliability: high, availability: high}
extensions: [{name: chaosblink, round_takes_s: 105}]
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
    name: cut the primary off for 25 s
    provider: {type: python, module: chaosblink.actions, func: isolate, arguments: {victim: postgresql/primary}}
    pauses: {after: 25}
  - type: action
    name: mend the network
    provider: {type: python, module: chaosblink.actions, func: revert}
  - type: probe
    name: both standbys stream again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: postgresql, within: 90}}
  - type: probe
    name: every PgPool follows the primary
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: pgpool, within: 60}}
