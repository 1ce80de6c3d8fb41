title: A node without primary, PgPool and edge is drained
description: >-
  A node without the PostgreSQL primary, a PgPool or an edge is cordoned and drained, with its standby, its Vault server
  and its Redis servers. Logins must not notice. The node is uncordoned after 20 s.
tags: [postgresql, drain, kubernetes, every-store, leader-untouched, held-then-undone]
contributions: {reliability: high, availability: high}
extensions: [{name: chaosblink, round_takes_s: 140}]
runtime: {hypothesis: {strategy: before-method-only}} # Kubernetes reports a pod ready seconds after it serves
controls: # among three nodes, these leave the control plane free of all three
  - {name: chaosblink, provider: {type: python, module: chaosblink.controls}}
  - name: the PostgreSQL primary leads on a worker
    provider: {type: python, module: blinkchamber.cluster.move_to_worker, arguments: {victim: postgresql/primary}}
  - name: every PgPool is on a worker
    provider: {type: python, module: blinkchamber.cluster.move_to_worker, arguments: {victim: pgpool/*, fault: pod-delete}}
  - name: every edge is on a worker
    provider: {type: python, module: blinkchamber.cluster.move_to_worker, arguments: {victim: edge/*, fault: pod-delete}}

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
    provider:
      type: python
      module: chaosblink.actions
      func: drain
      arguments: {victim: "postgresql/* without postgresql/primary, pgpool/*, edge/*"}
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
