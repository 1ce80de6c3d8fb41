title: The PostgreSQL primary is frozen
description: >-
  SIGSTOP for every process of the primary for 25 s, as in a long stall of its machine. Its port still accepts
  connections and never answers, which is harder to notice than a refusal: each of repmgr's attempts costs its whole
  connection timeout. A standby is promoted meanwhile. When the old primary resumes, it still believes that it leads,
  and clients are still connected: it must not acknowledge any write, and must stop itself and rejoin.
tags: [postgresql, pgpool, repmgr, freeze, one-component, leader-returns, held-then-undone]
contributions: {reliability: high, availability: high}
extensions: [{name: chaosblink, round_takes_s: 105}]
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
    name: freeze the primary for 25 s
    provider: {type: python, module: chaosblink.actions, func: pause, arguments: {victim: postgresql/primary}}
    pauses: {after: 25}
  - type: action
    name: thaw it
    provider: {type: python, module: chaosblink.actions, func: revert}
  - type: probe
    name: both standbys stream again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: postgresql, within: 90}}
  - type: probe
    name: every PgPool follows the primary
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: pgpool, within: 60}}
