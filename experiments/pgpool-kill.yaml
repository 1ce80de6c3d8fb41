title: A PgPool is killed
description: >-
  SIGKILL for every process of one of the two PgPools, drawn by the seed; it stays down for 10 s. Its clients lose their
  connections; the edge sends new ones to the other PgPool at once, which is safe because a refused connection has
  carried no data. Clients reach the primary again without any restart. The killed PgPool then restarts, finds the
  primary, and is used again.
tags: [pgpool, postgresql, edge, kill, one-component, leader-untouched]
contributions: {reliability: high, availability: high}
extensions: [{name: chaosblink, round_takes_s: 55}]
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

steady-state-hypothesis:
  title: Every PgPool follows the primary, logins succeed
  probes:
    - type: probe
      name: the platform is steady
      tolerance: true
      provider: {type: python, module: chaosblink.probes, func: steady, arguments: {components: [pgpool, postgresql]}}

method:
  - type: action
    name: kill one PgPool
    provider: {type: python, module: chaosblink.actions, func: kill, arguments: {victim: pgpool/any, stays_down: true}}
    pauses: {after: 10}
  - type: action
    name: let it run again
    provider: {type: python, module: chaosblink.actions, func: revert}
  - type: probe
    name: every PgPool follows the primary again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: pgpool, within: 60}}
