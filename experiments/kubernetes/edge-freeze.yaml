title: The edge that the clients use hangs
description: >-
  SIGSTOP for the edge on the clients' node. Its kernel still acknowledges every packet, so open sessions hang. Kubernetes
  must send new connections to another edge, and kill this one.
tags: [edge, freeze, kubernetes, cluster-only, every-store, edge-hangs, held-until-served]
extensions: [{name: chaosblink, ends: after-its-steps, round_takes_s: 90}]
runtime: {hypothesis: {strategy: before-method-only}} # Kubernetes reports a pod ready seconds after it serves
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

method:
  - type: action
    name: freeze the clients' edge
    provider: {type: python, module: chaosblink.actions, func: pause, arguments: {victim: edge/nearest}}
  - type: probe
    name: the clients are served, or the bound has passed
    provider: {type: python, module: chaosblink.probes, func: clients_are_served}
