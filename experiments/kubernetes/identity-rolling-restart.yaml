title: Identity is restarted pod by pod
description: >-
  Every identity pod is replaced by its Deployment. Each reads its secrets from Vault through the injector. No login
  may fail.
tags: [identity, restart, kubernetes, one-component, every-pod-replaced]
contributions: {reliability: high, availability: high}
extensions: [{name: chaosblink, round_takes_s: 90}]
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
    name: replace every pod
    provider: {type: python, module: chaosblink.actions, func: rolling_restart, arguments: {victim: "identity/*"}}
  - type: probe
    name: identity is whole again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: identity, within: 60}}
