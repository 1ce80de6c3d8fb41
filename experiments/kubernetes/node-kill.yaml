title: The node of the PostgreSQL primary is lost
description: >-
  The node's container is killed with everything on it: the PostgreSQL primary, a Vault node, Redis and Sentinel
  servers, a PgPool, an identity node and an edge, and the kubelet that would restart them. No connection is closed:
  peers and proxies must notice that packets are no longer answered, and the control plane removes the node's endpoints
  from the Services after its grace period. After 40 s the node restarts at its old address, and all its servers must
  rejoin by themselves.
tags: [postgresql, node, kill, kubernetes, leader-returns, node-lost]
contributions: {reliability: high, availability: high}
extensions: [{name: chaosblink, round_takes_s: 240, kind_cores: 3}] # on two, the restart starves the other nodes
runtime: {hypothesis: {strategy: before-method-only}} # Kubernetes reports a pod ready seconds after it serves
controls:
  - {name: chaosblink, provider: {type: python, module: chaosblink.controls}}
  - name: the PostgreSQL primary leads on a worker
    provider: {type: python, module: blinkchamber.cluster.move_to_worker, arguments: {victim: postgresql/primary}}

steady-state-hypothesis:
  title: Every store is redundant, the PostgreSQL primary is on a worker, logins succeed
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
      name: Kubernetes reports every node ready
      tolerance: true
      provider: {type: python, module: chaosk8s.node.probes, func: all_nodes_must_be_ready_to_schedule}

method:
  - type: action
    name: kill the node under the PostgreSQL primary
    provider: {type: python, module: chaosblink.actions, func: node_kill, arguments: {victim: postgresql/primary}}
    pauses: {after: 40}
  - type: action
    name: start the node again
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
