title: The PostgreSQL primary hands over twenty times in a row
description: >-
  Each primary hands over as soon as both standbys stream again, as in a week of releases. No write may be lost, and no
  handover may take longer than the first.
tags: [postgresql, repmgr, pgpool, switchover, one-component, many-switchovers]
contributions: {reliability: high, availability: high}
extensions: [{name: chaosblink, round_takes_s: 240, rounds: 1}]
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

method:
  - type: action
    name: have the primary hand over
    provider: {type: python, module: chaosblink.actions, func: switchover, arguments: {victim: postgresql/primary, times: 20}}
  - type: probe
    name: both standbys stream again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: postgresql, within: 60}}
  - type: probe
    name: every PgPool follows the new primary
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: pgpool, within: 30}}
