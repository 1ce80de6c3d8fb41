title: PostgreSQL is restarted pod by pod
description: >-
  Every PostgreSQL pod is replaced, one after the other, each ready before the next goes. A standby that has just been
  promoted may be the next. No outage of writes may be longer than after deleting the primary's pod, and no acknowledged
  write may be lost.
tags: [postgresql, restart, kubernetes, one-component, every-pod-replaced]
contributions: {reliability: high, availability: high}
extensions: [{name: chaosblink, round_takes_s: 200}]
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
    name: replace every pod
    provider: {type: python, module: chaosblink.actions, func: rolling_restart, arguments: {victim: "postgresql/*"}}
  - type: probe
    name: postgresql is whole again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: postgresql, within: 60}}
  - type: probe
    name: every PgPool follows the primary
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: pgpool, within: 30}}
