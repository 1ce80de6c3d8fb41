title: The Vault leader is killed
description: >-
  SIGKILL for every process of the Raft leader at once, as when its machine loses power. The two standbys must notice
  within a heartbeat timeout, elect one of them, and the edge must send writes there. The dead node stays down until every
  client is served; then it must unseal itself and vote again without help. Logins do not need Vault meanwhile: identity
  read its secrets when it started.
tags: [vault, raft, kill, default, one-component, leader-goes-once, leader-killed, held-then-undone, held-until-served]
contributions: {reliability: high, availability: high, security: low}
extensions: [{name: chaosblink, method: kill, round_takes_s: 25, written_out: 'ef14abe9'}]
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

# The rest is written out from methods/kill.yaml for BlinkChamber. Other platforms get their own timeouts.
# Our control does the rollback, however the run ends. For a copy to edit, use `chaosblink show vault-leader-kill`.
steady-state-hypothesis:
  title: vault is redundant, logins succeed
  probes:
    - type: probe
      name: vault is redundant, logins succeed
      provider:
        type: python
        module: chaosblink.probes
        func: steady
        arguments:
          components: [vault]
      tolerance: true

method:
  - type: action
    name: kill the Vault leader
    provider:
      type: python
      module: chaosblink.actions
      func: kill
      arguments: {victim: vault/leader, ttl: 300, stays_down: true}
  - type: probe
    name: another server leads, or no failover comes
    provider:
      type: python
      module: chaosblink.probes
      func: fails_over
      arguments: {component: vault, within: 30}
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
    name: vault is redundant again
    provider:
      type: python
      module: chaosblink.probes
      func: becomes_redundant
      arguments: {component: vault, within: 125}

rollbacks:
  - type: action
    name: undo every fault that is left
    provider: {type: python, module: chaosblink.actions, func: revert}
