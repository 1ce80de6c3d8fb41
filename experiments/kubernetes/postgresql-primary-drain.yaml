title: The node of the PostgreSQL primary is drained
description: >-
  The primary's node is cordoned and drained, as for maintenance, including the other servers on it: a Vault server,
  Redis servers, perhaps PgPool, identity and edge. Disruption budgets decide the order. Pods whose volume is on this
  node wait for it; it is uncordoned after 20 s. PostgreSQL, Vault and logins must continue with the remaining nodes; a
  Redis set that lost one of its two servers accepts writes again when the node is back.
tags: [postgresql, drain, kubernetes, every-store, leader-goes-once, leader-pod-deleted, held-then-undone]
contributions: {reliability: high, availability: high}
extensions: [{name: chaosblink, round_takes_s: 140}]
runtime: {hypothesis: {strategy: before-method-only}} # Kubernetes reports a pod ready seconds after it serves
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

steady-state-hypothesis:
  title: Every store is redundant, logins succeed
  probes:
    - type: probe
      name: the platform is steady
      tolerance: true
      provider:
        type: python
        module: chaosblink.probes
        func: steady
        arguments: {components: [postgresql, vault, redis, pgpool, identity]}
    - type: probe
      name: Kubernetes reports every node ready
      tolerance: true
      provider: {type: python, module: chaosk8s.node.probes, func: all_nodes_must_be_ready_to_schedule}

method:
  - type: action
    name: cordon the node and evict its pods for 20 s
    provider: {type: python, module: chaosblink.actions, func: drain, arguments: {victim: "postgresql/primary"}}
    pauses: {after: 20}
  - type: action
    name: take the node back
    provider: {type: python, module: chaosblink.actions, func: revert}
  - type: probe
    name: postgresql is whole again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: postgresql, within: 60}}
  - type: probe
    name: vault is whole again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: vault, within: 30}}
  - type: probe
    name: redis is whole again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: redis, within: 40}}
  - type: probe
    name: pgpool is whole again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: pgpool, within: 30}}
  - type: probe
    name: identity is whole again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: identity, within: 30}}
