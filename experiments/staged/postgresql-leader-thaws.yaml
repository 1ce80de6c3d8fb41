title: The frozen PostgreSQL primary thaws during the failover
description: >-
  SIGSTOP for the primary. It thaws when a standby is being promoted. Its clients still wait for their commits, and the
  standbys' WAL receivers were trying to reach it. No standby may confirm a commit that the new primary lacks.
tags: [postgresql, pgpool, repmgr, freeze, local, staged, one-component, ended-at-a-stage, held-then-undone]
contributions: {reliability: high, availability: high}
extensions:
  - {name: chaosblink, round_takes_s: 75, hunt_at: [detected, promoting, first-write]}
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
    name: freeze the primary and thaw it at the stage
    provider:
      type: python
      module: chaosblink.actions
      func: staged
      arguments: {victim: postgresql/primary, fault: pause, stage: "${stage}", delay_s: "${delay}", then: revert}
  - type: probe
    name: both standbys stream again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: postgresql, within: 90}}
  - type: probe
    name: every PgPool follows the primary
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: pgpool, within: 60}}
