title: The event relays and their consumer are restarted pod by pod
description: >-
  Both relays and the consumer are replaced, one after the other. Every event still arrives, once and in order.
tags: [eventrelay, restart, kubernetes, one-component, every-pod-replaced]
contributions: {reliability: high, availability: high}
extensions: [{name: chaosblink, round_takes_s: 130}]
runtime: {hypothesis: {strategy: before-method-only}} # Kubernetes reports a pod ready seconds after it serves
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

steady-state-hypothesis:
  title: One relay is active, the other stands by, the consumer works, logins succeed
  probes:
    - type: probe
      name: the platform is steady
      tolerance: true
      provider: {type: python, module: chaosblink.probes, func: steady, arguments: {components: [eventrelay]}}
    - type: probe
      name: Kubernetes reports every eventrelay pod ready
      tolerance: true
      provider:
        type: python
        module: chaosk8s.pod.probes
        func: pods_in_conditions
        arguments:
          label_selector: app.kubernetes.io/component=eventrelay
          ns: identity
          conditions: [{type: Ready, status: "True"}]

method:
  - type: action
    name: replace every pod
    provider: {type: python, module: chaosblink.actions, func: rolling_restart, arguments: {victim: "eventrelay/*"}}
  - type: probe
    name: eventrelay is whole again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: eventrelay, within: 60}}
