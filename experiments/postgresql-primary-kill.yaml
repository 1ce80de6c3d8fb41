title: The PostgreSQL primary is killed
description: >-
  SIGKILL for every process of the primary at once, repmgrd included. The surviving repmgrds must agree that it is gone
  and promote the standby that has every acknowledged commit; PgPool must follow; the other standby must attach, since a
  commit waits for one. Logins fail while there is no primary, and must succeed again as soon as there is one. The old
  primary stays down until every client is served. Then it starts on its old timeline, and must be rewound and rejoin as
  a standby without ever accepting a write.
tags: [postgresql, pgpool, repmgr, kill, default, one-component, leader-goes-once, leader-killed, held-then-undone, held-until-served]
extensions: [{name: chaosblink, method: kill, round_takes_s: 25, written_out: '3cc8f718'}]
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

# The rest is written out from methods/kill.yaml for BlinkChamber. Other platforms get their own timeouts.
# Our control does the rollback, however the run ends. For a copy to edit, use `chaosblink show postgresql-primary-kill`.
steady-state-hypothesis:
  title: postgresql, pgpool are redundant, logins succeed
  probes:
    - type: probe
      name: postgresql, pgpool are redundant, logins succeed
      provider:
        type: python
        module: chaosblink.probes
        func: steady
        arguments:
          components: [postgresql, pgpool]
      tolerance: true

method:
  - type: action
    name: kill the PostgreSQL primary
    provider:
      type: python
      module: chaosblink.actions
      func: kill
      arguments: {victim: postgresql/primary, ttl: 300, stays_down: true}
  - type: probe
    name: another server leads, or no failover comes
    provider:
      type: python
      module: chaosblink.probes
      func: fails_over
      arguments: {component: postgresql, within: 30}
  - type: probe
    name: the clients are served, or the bound has passed
    provider:
      type: python
      module: chaosblink.probes
      func: clients_are_served
      arguments: {}
  - type: action
    name: end the fault
    provider:
      type: python
      module: chaosblink.actions
      func: revert
      arguments: {}
  - type: probe
    name: postgresql is redundant again
    provider:
      type: python
      module: chaosblink.probes
      func: becomes_redundant
      arguments: {component: postgresql, within: 185}
  - type: probe
    name: pgpool is redundant again
    provider:
      type: python
      module: chaosblink.probes
      func: becomes_redundant
      arguments: {component: pgpool, within: 185}

rollbacks:
  - type: action
    name: undo every fault that is left
    provider: {type: python, module: chaosblink.actions, func: revert}
