title: The pod of a Redis master is deleted
description: >-
  The pod of one set's master is deleted as a person or an upgrade would. The Sentinels must promote its replica,
  once, and follow host names whose addresses change; writes wait until the new pod is back as replica. A login must
  not notice.
tags: [redis, pod, kubernetes, one-component, leader-goes-once, leader-pod-deleted, heals-itself]
contributions: {reliability: high, availability: high}
extensions: [{name: chaosblink, round_takes_s: 55}]
runtime: {hypothesis: {strategy: before-method-only}} # Kubernetes reports a pod ready seconds after it serves
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

configuration:
  # Which of the three sets: 1 is identity's cache and the event queues.
  set: {type: env, key: CHAOSBLINK_SET, default: "1"}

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
    name: delete the pod
    provider: {type: python, module: chaosblink.actions, func: pod_delete, arguments: {victim: "redis/master@${set}"}}
  - type: probe
    name: the set has its replica again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: redis, within: 30}}
