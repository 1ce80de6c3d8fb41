title: The master of a Redis set is killed
description: >-
  SIGKILL for the master of one set, which stays down. The Sentinels must agree that it is down and promote its replica,
  once. That server takes writes alone while a majority of the Sentinels confirms it. Logins must not notice: they try
  the cache first and fall back to the database. Redis answers before its replica has a write, so the very last ones may
  be lost. Further writers send WAIT, as applications must if they cannot afford that. They lose nothing, but wait until
  the set has a replica again.
tags: [redis, sentinel, kill, default, one-component, leader-goes-once, leader-killed, held-then-undone, held-until-served]
extensions: [{name: chaosblink, method: kill, round_takes_s: 25, written_out: '748f8b87'}]
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]
configuration: {set: {type: env, key: CHAOSBLINK_SET, default: "1"}}

# The rest is written out from methods/kill.yaml for BlinkChamber. Other platforms get their own timeouts.
# Our control does the rollback, however the run ends. For a copy to edit, use `chaosblink show redis-master-kill`.
steady-state-hypothesis:
  title: redis is redundant, logins succeed
  probes:
    - type: probe
      name: redis is redundant, logins succeed
      provider:
        type: python
        module: chaosblink.probes
        func: steady
        arguments:
          components: [redis]
      tolerance: true

method:
  - type: action
    name: kill the Redis master
    provider:
      type: python
      module: chaosblink.actions
      func: kill
      arguments: {victim: 'redis/master@${set}', ttl: 300, stays_down: true}
  - type: probe
    name: another server leads, or no failover comes
    provider:
      type: python
      module: chaosblink.probes
      func: fails_over
      arguments: {component: redis, within: 30}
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
    name: redis is redundant again
    provider:
      type: python
      module: chaosblink.probes
      func: becomes_redundant
      arguments: {component: redis, within: 125}

rollbacks:
  - type: action
    name: undo every fault that is left
    provider: {type: python, module: chaosblink.actions, func: revert}
