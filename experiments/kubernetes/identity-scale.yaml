title: Identity is scaled out and in again
description: >-
  Identity's Deployment gets one more pod, as with `kubectl scale`. It reads its secrets from Vault through the
  injector and takes its share of the logins for 15 s; then the ReplicaSet removes a pod of its choice. No login may
  fail, neither when a node joins nor when one leaves.
tags: [identity, scale, kubernetes, one-component, held-then-undone]
contributions: {reliability: high, availability: high}
extensions: [{name: chaosblink, round_takes_s: 90}]
runtime: {hypothesis: {strategy: before-method-only}} # Kubernetes reports a pod ready seconds after it serves
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

steady-state-hypothesis:
  title: Every identity node is ready, logins succeed
  probes:
    - type: probe
      name: the platform is steady
      tolerance: true
      provider: {type: python, module: chaosblink.probes, func: steady, arguments: {components: [identity]}}
    - type: probe
      name: Kubernetes reports every pod of zitadel available
      tolerance: true
      provider:
        type: python
        module: chaosk8s.deployment.probes
        func: deployment_available_and_healthy
        arguments: {name: zitadel, ns: identity}

method:
  - type: action
    name: scale out by one pod for 15 s
    provider: {type: python, module: chaosblink.actions, func: scale, arguments: {victim: "identity/*"}}
    pauses: {after: 15}
  - type: action
    name: scale in again
    provider: {type: python, module: chaosblink.actions, func: revert}
  - type: probe
    name: identity has its nodes, all ready
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: identity, within: 30}}
