title: The PostgreSQL primary hands over
description: >-
  The primary is asked to hand over, as before maintenance. It accepts no new writes and sends its last record to every
  standby; the most up-to-date one is promoted, and the old primary becomes a standby. Only the sessions that it closes
  notice.
tags: [postgresql, repmgr, pgpool, switchover, default, one-component, leader-goes-once, heals-itself]
contributions: {reliability: high, availability: high}
extensions: [{name: chaosblink, round_takes_s: 60, rounds: 2}]
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

method:
  - type: action
    name: have the primary hand over
    provider: {type: python, module: chaosblink.actions, func: switchover, arguments: {victim: postgresql/primary}}
  - type: probe
    name: both standbys stream again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: postgresql, within: 60}}
  - type: probe
    name: every PgPool follows the new primary
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: pgpool, within: 30}}
