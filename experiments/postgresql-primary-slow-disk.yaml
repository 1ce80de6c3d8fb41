title: The PostgreSQL primary has a slow disk
description: >-
  Every flush on the primary takes 100 ms longer. Commits queue up and may time out, but the primary still answers and
  must not be replaced.
tags: [postgresql, pgpool, repmgr, disk, local, one-component, leader-impaired, held-then-undone]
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
    name: slow down the primary's disk for 15 s
    provider: {type: python, module: chaosblink.actions, func: slow_disk, arguments: {victim: postgresql/primary, ms: 100}}
    pauses: {after: 15}
  - type: action
    name: make the disk fast again
    provider: {type: python, module: chaosblink.actions, func: revert}
  - type: probe
    name: postgresql is redundant again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: postgresql, within: 90}}
  - type: probe
    name: pgpool is redundant again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: pgpool, within: 90}}
