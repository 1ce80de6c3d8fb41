title: The Kubernetes control plane is lost
description: >-
  The node with the API is killed for 40 s: dead pods go unnoticed, no endpoint changes, and no pod is started
  elsewhere. Logins must not depend on any of that. The Vault node, PostgreSQL standby, Redis and Sentinel servers on
  this node are down as well.
tags: [identity, node, control-plane, kill, kubernetes, node-lost]
extensions:
  - name: chaosblink
    ends: after-its-steps
    redundant_with: [postgresql, vault, redis, sentinel, pgpool, edge]
    redundant_within: 120s
    cluster_probes:
      - name: the PostgreSQL primary is on a worker
        module: chaosblink.probes
        func: on_a_worker
        arguments: {victim: postgresql/primary}
      - {name: Kubernetes reports every node ready, module: chaosk8s.node.probes, func: all_nodes_must_be_ready_to_schedule}
    round_takes_s: 240
    kind_cores: 3 # on two, the restart starves the other nodes
runtime: {hypothesis: {strategy: before-method-only}} # Kubernetes reports a pod ready seconds after it serves
controls:
  - {name: chaosblink, provider: {type: python, module: chaosblink.controls}}
  - name: the PostgreSQL primary leads on a worker
    provider: {type: python, module: blinkchamber.cluster.move_to_worker, arguments: {victim: postgresql/primary}}

method:
  - type: action
    name: kill the control plane
    provider: {type: python, module: chaosblink.actions, func: node_kill, arguments: {victim: control-plane}}
    pauses: {after: 40}
