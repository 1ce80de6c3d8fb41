title: The PostgreSQL primary is killed, and then the other standby during the failover
description: >-
  SIGKILL for the primary. The standby that voted for its successor is killed too, during the promotion. The new primary
  cannot commit until one of the two victims follows it.
tags: [postgresql, pgpool, repmgr, kill, local, staged, one-component, second-at-a-stage]
contributions: {reliability: high, availability: high}
extensions:
  - {name: chaosblink, round_takes_s: 75, hunt_at: [detected, promoting, first-write, rejoining]}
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
    name: kill the primary, and the other standby at the stage
    provider:
      type: python
      module: chaosblink.actions
      func: staged
      arguments: {victim: postgresql/primary, fault: kill, stage: "${stage}", delay_s: "${delay}", then: kill, whom: follower}
  - type: probe
    name: both standbys stream again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: postgresql, within: 90}}
  - type: probe
    name: every PgPool follows the primary
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: pgpool, within: 60}}
