title: The PostgreSQL primary is killed, and then its successor during the promotion
description: >-
  SIGKILL for the primary. The standby with the votes is killed too, while it is promoted. Its votes must become free,
  and one of the three servers must lead with every acknowledged commit.
tags: [postgresql, pgpool, repmgr, kill, local, staged, one-component, second-at-a-stage]
contributions: {reliability: high, availability: high}
extensions:
  - {name: chaosblink, round_takes_s: 75, hunt_at: [promoting]}
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

configuration:
  stage: promoting
  delay: 0

steady-state-hypothesis:
  title: One primary, every standby streaming, logins succeed
  probes:
    - type: probe
      name: the platform is steady
      tolerance: true
      provider: {type: python, module: chaosblink.probes, func: steady, arguments: {components: [postgresql, pgpool]}}

method:
  - type: action
    name: kill the primary, and the candidate at the stage
    provider:
      type: python
      module: chaosblink.actions
      func: staged
      arguments: {victim: postgresql/primary, fault: kill, stage: "${stage}", delay_s: "${delay}", then: kill, whom: candidate}
  - type: probe
    name: both standbys stream again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: postgresql, within: 90}}
  - type: probe
    name: every PgPool follows the primary
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: pgpool, within: 60}}
