title: The pod of the Vault leader is deleted
description: >-
  The pod of the Raft leader is deleted as a person or an upgrade would: it has 30 s to shut down. It should hand over
  first; otherwise the other two elect a leader. The new pod has another address and the old data, and must unseal
  itself and vote again.
tags: [vault, pod, kubernetes, one-component, leader-goes-once, leader-pod-deleted, heals-itself]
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
    name: delete the pod
    provider: {type: python, module: chaosblink.actions, func: pod_delete, arguments: {victim: vault/leader}}
  - type: probe
    name: three voters again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: vault, within: 30}}
