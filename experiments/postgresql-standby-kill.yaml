title: A PostgreSQL standby is killed
description: >-
  SIGKILL for every process of one standby, drawn by the seed. A commit waits for any one of the two standbys, so writes
  must continue with the other one. PgPool has connections to every server, and must drop those to the dead one without
  interrupting sessions on the primary for long. The standby restarts and resumes streaming where it stopped.
tags: [postgresql, pgpool, repmgr, kill, one-component, leader-untouched, heals-itself]
contributions: {reliability: high, availability: high}
extensions: [{name: chaosblink, round_takes_s: 65}]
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
    name: kill one standby
    provider: {type: python, module: chaosblink.actions, func: kill, arguments: {victim: postgresql/standby}}
  - type: probe
    name: both standbys stream again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: postgresql, within: 90}}
  - type: probe
    name: every PgPool follows the primary
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: pgpool, within: 60}}
