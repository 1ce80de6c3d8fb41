title: The edges are restarted pod by pod
description: >-
  Both edge pods are replaced, one after the other. All traffic passes them: logins, identity's connections to PgPool
  and Redis, clients of Vault.
tags: [edge, restart, kubernetes, every-store, every-pod-replaced]
contributions: {reliability: high, availability: high}
extensions: [{name: chaosblink, round_takes_s: 90}]
runtime: {hypothesis: {strategy: before-method-only}} # Kubernetes reports a pod ready seconds after it serves
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

steady-state-hypothesis:
  title: Every edge answers, logins succeed
  probes:
    - type: probe
      name: the platform is steady
      tolerance: true
      provider: {type: python, module: chaosblink.probes, func: steady, arguments: {components: [edge]}}
    - type: probe
      name: Kubernetes reports every edge pod ready
      tolerance: true
      provider:
        type: python
        module: chaosk8s.pod.probes
        func: pods_in_conditions
        arguments:
          label_selector: app.kubernetes.io/component=edge
          ns: ingress
          conditions: [{type: Ready, status: "True"}]

method:
  - type: action
    name: replace every pod
    provider: {type: python, module: chaosblink.actions, func: rolling_restart, arguments: {victim: "edge/*"}}
  - type: probe
    name: edge is whole again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: edge, within: 60}}
