title: The pod of the PostgreSQL primary is deleted
description: >-
  The pod of the primary is deleted as a person or an upgrade would: PostgreSQL shuts down cleanly and sends its last
  records. A standby must be promoted, PgPool must follow it, and the new pod, with another address and the old data,
  must rejoin as a standby.
tags: [postgresql, pod, kubernetes, one-component, leader-goes-once, leader-pod-deleted, heals-itself]
contributions: {reliability: high, availability: high}
extensions: [{name: chaosblink, round_takes_s: 70}]
runtime: {hypothesis: {strategy: before-method-only}} # Kubernetes reports a pod ready seconds after it serves
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

steady-state-hypothesis:
  title: One primary, every standby streaming, logins succeed
  probes:
    - type: probe
      name: the platform is steady
      tolerance: true
      provider: {type: python, module: chaosblink.probes, func: steady, arguments: {components: [postgresql, pgpool]}}
    - type: probe
      name: Kubernetes reports every postgresql pod ready
      tolerance: true
      provider:
        type: python
        module: chaosk8s.pod.probes
        func: pods_in_conditions
        arguments:
          label_selector: app.kubernetes.io/component=postgresql
          ns: database
          conditions: [{type: Ready, status: "True"}]

method:
  - type: action
    name: delete the pod
    provider: {type: python, module: chaosblink.actions, func: pod_delete, arguments: {victim: postgresql/primary}}
  - type: probe
    name: both standbys stream again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: postgresql, within: 60}}
  - type: probe
    name: every PgPool follows the new primary
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: pgpool, within: 30}}
