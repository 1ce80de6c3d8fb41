title: Every Redis master gets a second replica and loses it again
description: >-
  Each master gets a second replica, six instead of three, and loses it again. The other servers keep running, and the
  edges restart one after the other to learn of the new ones.
tags: [redis, scale, kubernetes, every-store, every-pod-replaced-twice, held-then-undone]
contributions: {reliability: high, availability: high}
extensions: [{name: chaosblink, round_takes_s: 420}]
runtime: {hypothesis: {strategy: before-method-only}} # Kubernetes reports a pod ready seconds after it serves
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

steady-state-hypothesis:
  title: Every set has its replica and the agreement of all Sentinels, logins succeed
  probes:
    - type: probe
      name: the platform is steady
      tolerance: true
      provider: {type: python, module: chaosblink.probes, func: steady, arguments: {components: [redis]}}
    - type: probe
      name: Kubernetes reports every redis pod ready
      tolerance: true
      provider:
        type: python
        module: chaosk8s.pod.probes
        func: pods_in_conditions
        arguments:
          label_selector: app.kubernetes.io/component=redis
          ns: database
          conditions: [{type: Ready, status: "True"}]

method:
  - type: action
    name: a second replica for each master
    provider:
      type: python
      module: chaosblink.actions
      func: upgrade
      arguments: {victim: "redis/*", values: {redis.replica.replicaCount: "6"}}
  - type: probe
    name: redis is redundant with it
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: redis, within: 60}}
  - type: action
    name: one replica for each master again
    provider: {type: python, module: chaosblink.actions, func: revert}
  - type: probe
    name: redis is whole again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: redis, within: 60}}
