title: People upload films while the PostgreSQL primary dies
description: >-
  SIGKILL for the primary in which the application keeps its state. Uploads fail until another server leads and the
  application's pool has dropped its dead connections. The application is not restarted, and every acknowledged upload
  is there.
tags: [videoapp, postgresql, kill, with-uploads]
contributions: {reliability: high, availability: high}
extensions: [{name: chaosblink, round_takes_s: 70}]
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

steady-state-hypothesis:
  title: Three replicas are whole, both instances of the application work, logins succeed
  probes:
    - type: probe
      name: the platform is steady
      tolerance: true
      provider: {type: python, module: chaosblink.probes, func: steady, arguments: {components: [volume, videoapp]}}

method:
  - type: action
    name: kill the PostgreSQL primary
    provider: {type: python, module: chaosblink.actions, func: kill, arguments: {victim: postgresql/primary}}
  - type: probe
    name: both standbys stream again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: postgresql, within: 60}}
  - type: probe
    name: every PgPool follows the new primary
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: pgpool, within: 30}}
  - type: probe
    name: both instances work again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: videoapp, within: 60}}
