title: The cut-off PostgreSQL primary is reachable again during the failover
description: >-
  The primary is cut off from the other servers. Clients still reach it, and their commits wait for a standby. The
  network heals when a standby is being promoted. No standby may confirm a commit that the new primary lacks.
tags: [postgresql, pgpool, repmgr, partition, local, staged, one-component, ended-at-a-stage, held-then-undone]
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
    name: cut the primary off and mend the network at the stage
    provider:
      type: python
      module: chaosblink.actions
      func: staged
      arguments: {victim: postgresql/primary, fault: isolate, stage: "${stage}", delay_s: "${delay}", then: revert}
  - type: probe
    name: both standbys stream again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: postgresql, within: 90}}
  - type: probe
    name: every PgPool follows the primary
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: pgpool, within: 60}}
