title: Every store is lost and restored from its backup
description: >-
  PostgreSQL, Vault and Redis are backed up, take writes for a little longer, and are killed. Each store is then
  restored beside the platform from its backup alone and compared with the acknowledged writes; the old servers restart
  at the end.
tags: [backup, postgresql, vault, redis, local]
contributions: {reliability: high, availability: high}
extensions:
  - name: chaosblink
    round_takes_s: 90
    local_because: restored data is compared only on a local platform; a cluster has its own nightly drill
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

steady-state-hypothesis:
  title: Every store is redundant, logins succeed
  probes:
    - type: probe
      name: the platform is steady
      tolerance: true
      provider: {type: python, module: chaosblink.probes, func: steady, arguments: {components: [postgresql, vault, redis]}}

method:
  - type: probe
    name: every store is backed up
    provider: {type: python, module: chaosblink.probes, func: backed_up}
    pauses: {after: 3} # what is written now is lost with the servers
  - type: action
    name: every PostgreSQL server is gone
    provider: {type: python, module: chaosblink.actions, func: kill, arguments: {victim: "postgresql/*", stays_down: true}}
  - type: action
    name: every Vault server is gone
    provider: {type: python, module: chaosblink.actions, func: kill, arguments: {victim: "vault/*", stays_down: true}}
  - type: action
    name: every Redis server is gone
    provider: {type: python, module: chaosblink.actions, func: kill, arguments: {victim: "redis/*", stays_down: true}}
  - type: probe
    name: every store is restored from its backup
    provider: {type: python, module: chaosblink.probes, func: restored}
  - type: action
    name: the old servers start again
    provider: {type: python, module: chaosblink.actions, func: revert}
  - type: probe
    name: vault is redundant again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: vault, within: 60}}
  - type: probe
    name: postgresql is redundant again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: postgresql, within: 90}}
  - type: probe
    name: redis is redundant again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: redis, within: 60}}
