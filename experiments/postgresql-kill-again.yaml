title: The new PostgreSQL primary is killed before the old one is back
description: >-
  SIGKILL for the primary and, as soon as a standby says that it is primary, SIGKILL for that one too: the second fault
  hits during the recovery from the first. Every acknowledged commit is on the remaining standby, since a commit waits
  for one. That standby must be promoted, or the second primary must resume; both killed servers must rejoin without
  accepting a write on their old timeline.
tags: [postgresql, pgpool, repmgr, kill, again, one-component]
contributions: {reliability: high, availability: high}
extensions: [{name: chaosblink, round_takes_s: 120}]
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
    name: kill the primary
    provider: {type: python, module: chaosblink.actions, func: kill, arguments: {victim: postgresql/primary}}
  - type: probe
    name: there is a new primary
    provider: {type: python, module: chaosblink.probes, func: becomes_led, arguments: {component: postgresql, within: 60}}
  - type: action
    name: kill the new primary
    provider: {type: python, module: chaosblink.actions, func: kill, arguments: {victim: postgresql/primary}}
  - type: probe
    name: both standbys stream again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: postgresql, within: 90}}
  - type: probe
    name: every PgPool follows the primary
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: pgpool, within: 60}}
