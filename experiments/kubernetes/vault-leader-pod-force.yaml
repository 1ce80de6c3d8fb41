title: The pod of the Vault leader is deleted by force
description: >-
  The pod of the Raft leader is deleted without a grace period: the API forgets it at once and the kubelet kills it
  after 2 s, while its controller already creates a pod of the same name on the same data. The two must never run Vault
  at the same time.
tags: [vault, pod, force, kubernetes, one-component, leader-goes-once, leader-pod-deleted, heals-itself]
contributions: {reliability: high, availability: high}
extensions: [{name: chaosblink, round_takes_s: 50}]
runtime: {hypothesis: {strategy: before-method-only}} # Kubernetes reports a pod ready seconds after it serves
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

steady-state-hypothesis:
  title: Three voters under one leader, logins succeed
  probes:
    - type: probe
      name: the platform is steady
      tolerance: true
      provider: {type: python, module: chaosblink.probes, func: steady, arguments: {components: [vault]}}
    - type: probe
      name: Kubernetes reports every vault pod ready
      tolerance: true
      provider:
        type: python
        module: chaosk8s.pod.probes
        func: pods_in_conditions
        arguments:
          label_selector: app.kubernetes.io/component=vault
          ns: blinkchamber
          conditions: [{type: Ready, status: "True"}]

method:
  - type: action
    name: delete the pod by force
    provider: {type: python, module: chaosblink.actions, func: pod_delete, arguments: {victim: vault/leader, force: true}}
  - type: probe
    name: three voters again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: vault, within: 30}}
