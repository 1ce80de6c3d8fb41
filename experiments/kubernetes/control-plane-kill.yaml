title: The control plane is lost
description: >-
  The node with the API is killed for 40 s: dead pods go unnoticed, no endpoint changes, and no pod is started
  elsewhere. Logins must not depend on any of that. The Vault node, PostgreSQL standby, Redis and Sentinel servers on
  this node are down as well.
tags: [identity, node, control-plane, kill, kubernetes, node-lost]
contributions: {reliability: high, availability: high}
extensions: [{name: chaosblink, round_takes_s: 240, kind_cores: 3}] # on two, the restart starves the other nodes
runtime: {hypothesis: {strategy: before-method-only}} # Kubernetes reports a pod ready seconds after it serves
controls:
  - {name: chaosblink, provider: {type: python, module: chaosblink.controls}}
  - name: the PostgreSQL primary leads on a worker
    provider: {type: python, module: blinkchamber.cluster.move_to_worker, arguments: {victim: postgresql/primary}}
  - name: every edge is on a worker
    provider: {type: python, module: blinkchamber.cluster.move_to_worker, arguments: {victim: edge/*, fault: pod-delete}}

steady-state-hypothesis:
  title: Every store is redundant, the PostgreSQL primary and every edge are on workers, logins succeed
  probes:
    - type: probe
      name: the platform is steady
      tolerance: true
      provider:
        type: python
        module: chaosblink.probes
        func: steady
        arguments: {components: [postgresql, vault, redis, sentinel, pgpool, edge, identity]}
    - type: probe
      name: the PostgreSQL primary is on a worker
      tolerance: true
      provider: {type: python, module: chaosblink.probes, func: on_a_worker, arguments: {victim: postgresql/primary}}
    - type: probe
      name: every edge is on a worker
      tolerance: true
      provider: {type: python, module: chaosblink.probes, func: on_a_worker, arguments: {victim: "edge/*"}}
    - type: probe
      name: Kubernetes reports every node ready
      tolerance: true
      provider: {type: python, module: chaosk8s.node.probes, func: all_nodes_must_be_ready_to_schedule}

method:
  - type: action
    name: kill the control plane
    provider: {type: python, module: chaosblink.actions, func: node_kill, arguments: {victim: control-plane}}
    pauses: {after: 40}
  - type: action
    name: start it again
    provider: {type: python, module: chaosblink.actions, func: revert}
  - type: probe
    name: postgresql is redundant again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: postgresql, within: 120}}
  - type: probe
    name: vault is redundant again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: vault, within: 60}}
  - type: probe
    name: redis is redundant again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: redis, within: 60}}
  - type: probe
    name: sentinel is redundant again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: sentinel, within: 60}}
  - type: probe
    name: pgpool is redundant again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: pgpool, within: 60}}
  - type: probe
    name: edge is redundant again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: edge, within: 60}}
  - type: probe
    name: identity is redundant again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: identity, within: 60}}
