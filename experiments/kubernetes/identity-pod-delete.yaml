title: An identity pod is deleted
description: >-
  One identity pod is deleted as a person or an upgrade would: it leaves the Services, finishes open requests and stops.
  Its controller creates another pod on any node, which reads its secrets from Vault through the injector.
tags: [identity, pod, kubernetes, one-component, heals-itself]
contributions: {reliability: high, availability: high}
extensions: [{name: chaosblink, round_takes_s: 45}]
runtime: {hypothesis: {strategy: before-method-only}} # Kubernetes reports a pod ready seconds after it serves
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

steady-state-hypothesis:
  title: Every identity node is ready, logins succeed
  probes:
    - type: probe
      name: the platform is steady
      tolerance: true
      provider: {type: python, module: chaosblink.probes, func: steady, arguments: {components: [identity]}}
    - type: probe
      name: Kubernetes reports every pod of zitadel available
      tolerance: true
      provider:
        type: python
        module: chaosk8s.deployment.probes
        func: deployment_available_and_healthy
        arguments: {name: zitadel, ns: identity}

method:
  - type: action
    name: delete the pod
    provider: {type: python, module: chaosblink.actions, func: pod_delete, arguments: {victim: identity/any}}
  - type: probe
    name: every identity node is ready again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: identity, within: 30}}
