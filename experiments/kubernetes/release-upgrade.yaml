title: The release is upgraded and rolled back
description: >-
  Helm upgrades the release with a value that replaces every identity pod, and rolls it back once all are ready. No
  login may fail, neither during the upgrade nor during the rollback.
tags: [identity, upgrade, kubernetes, one-component, held-then-undone]
contributions: {reliability: high, availability: high}
extensions: [{name: chaosblink, round_takes_s: 150}]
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
    name: upgrade
    provider:
      type: python
      module: chaosblink.actions
      func: upgrade
      arguments: {victim: "identity/*", values: {zitadel.env.BCRYPT_COST: "5"}}
  - type: probe
    name: identity is redundant with it
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: identity, within: 60}}
  - type: action
    name: roll back
    provider: {type: python, module: chaosblink.actions, func: revert}
  - type: probe
    name: identity is whole again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: identity, within: 60}}
