title: Redis is restarted pod by pod
description: >-
  Every Redis pod of all three sets is replaced: the masters' StatefulSet, then the replicas', one pod after the other.
  Each set changes its master at most twice; writes to it wait while one of its two servers is down, and logins do not
  notice.
tags: [redis, restart, kubernetes, every-store, every-pod-replaced]
contributions: {reliability: high, availability: high}
extensions: [{name: chaosblink, round_takes_s: 200}]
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
    name: replace every pod
    provider: {type: python, module: chaosblink.actions, func: rolling_restart, arguments: {victim: "redis/*"}}
  - type: probe
    name: redis is whole again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: redis, within: 60}}
