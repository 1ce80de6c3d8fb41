title: The node of the PostgreSQL primary is lost
description: >-
  The node's container is killed with everything on it: the PostgreSQL primary, a Vault node, Redis and Sentinel
  servers, a PgPool, an identity node and an edge, and the kubelet that would restart them. No connection is closed:
  peers and proxies must notice that packets are no longer answered, and the control plane removes the node's endpoints
  from the Services after its grace period. After 40 s, and once every client is served, the node restarts at its old
  address, and all its servers must rejoin by themselves.
tags: [postgresql, node, kill, kubernetes, leader-returns, node-lost, held-until-served]
extensions:
  - name: chaosblink
    ends: after-its-steps
    redundant_with: [vault, redis, sentinel, pgpool, edge, identity]
    redundant_within: 120s
    cluster_probes:
      - name: the PostgreSQL primary is on a worker
        module: chaosblink.probes
        func: on_a_worker
        arguments: {victim: postgresql/primary}
      - {name: Kubernetes reports every node ready, module: chaosk8s.node.probes, func: all_nodes_must_be_ready_to_schedule}
    round_takes_s: 240
runtime: {hypothesis: {strategy: before-method-only}} # Kubernetes reports a pod ready seconds after it serves
controls:
  - {name: chaosblink, provider: {type: python, module: chaosblink.controls}}
  - name: the PostgreSQL primary leads on a worker
    provider: {type: python, module: blinkchamber.cluster.move_to_worker, arguments: {victim: postgresql/primary}}

method:
  - type: action
    name: kill the node under the PostgreSQL primary
    provider: {type: python, module: chaosblink.actions, func: node_kill, arguments: {victim: postgresql/primary}}
    pauses: {after: 40}
  - type: probe
    name: the clients are served, or the bound has passed
    provider: {type: python, module: chaosblink.probes, func: clients_are_served}
