title: The Sentinels are restarted pod by pod
description: >-
  All Sentinel pods are replaced, one after the other, and come back with other addresses. Two are always up and none
  stores data, so no master may be replaced.
tags: [sentinel, restart, kubernetes, one-component, leader-untouched, every-pod-replaced]
contributions: {reliability: high, availability: high}
extensions: [{name: chaosblink, round_takes_s: 130}]
runtime: {hypothesis: {strategy: before-method-only}} # Kubernetes reports a pod ready seconds after it serves
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

steady-state-hypothesis:
  title: All Sentinels agree, logins succeed
  probes:
    - type: probe
      name: the platform is steady
      tolerance: true
      provider: {type: python, module: chaosblink.probes, func: steady, arguments: {components: [sentinel]}}
    - type: probe
      name: Kubernetes reports every sentinel pod ready
      tolerance: true
      provider:
        type: python
        module: chaosk8s.pod.probes
        func: pods_in_conditions
        arguments:
          label_selector: app.kubernetes.io/component=sentinel
          ns: database
          conditions: [{type: Ready, status: "True"}]

method:
  - type: action
    name: replace every pod
    provider: {type: python, module: chaosblink.actions, func: rolling_restart, arguments: {victim: "sentinel/*"}}
  - type: probe
    name: sentinel is whole again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: sentinel, within: 60}}
