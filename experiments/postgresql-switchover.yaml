title: The PostgreSQL primary hands over
description: >-
  The primary is asked to hand over, as before maintenance. It accepts no new writes and sends its last record to every
  standby; the most up-to-date one is promoted, and the old primary becomes a standby. Only the sessions that it closes
  notice.
tags: [postgresql, repmgr, pgpool, switchover, default, one-component, leader-goes-once, heals-itself]
extensions: [{name: chaosblink, method: switchover, round_takes_s: 20, rounds: 2, written_out: '899943a9'}]
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

# The rest is written out from methods/switchover.yaml for BlinkChamber. Other platforms get their own timeouts.
# Our control does the rollback, however the run ends. For a copy to edit, use `chaosblink show postgresql-switchover`.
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
    name: have the PostgreSQL primary hand over
    provider:
      type: python
      module: chaosblink.actions
      func: switchover
      arguments: {victim: postgresql/primary, ttl: 180}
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
