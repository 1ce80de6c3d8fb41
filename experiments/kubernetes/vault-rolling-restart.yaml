title: Vault is restarted pod by pod
description: >-
  Every Vault pod is replaced, one after the other, each ready before the next goes, as an upgrade does. The leader is
  replaced as well, and its successor may be the next: leadership changes at most three times, and no outage of writes
  may be longer than after deleting the leader's pod.
tags: [vault, restart, kubernetes, one-component, every-pod-replaced]
contributions: {reliability: high, availability: high}
extensions: [{name: chaosblink, round_takes_s: 150}]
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
    name: replace every pod
    provider: {type: python, module: chaosblink.actions, func: rolling_restart, arguments: {victim: "vault/*"}}
  - type: probe
    name: vault is whole again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: vault, within: 60}}
