title: Identity's tokens for Vault are revoked
description: >-
  Identity's service account is deleted and created again. Tokens are bound to its UID, so the tokens of all its
  pods become invalid; the experiment checks that Vault refuses each of them. Running nodes keep the secrets that they
  have read. After 10 s every pod is replaced, one after the other, and logs in to Vault with a token of the new
  account.
tags: [identity, token, kubernetes, one-component, every-pod-replaced]
contributions: {reliability: high, availability: high}
extensions: [{name: chaosblink, round_takes_s: 120}]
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
    name: revoke every token for 10 s
    provider: {type: python, module: chaosblink.actions, func: token_revoke, arguments: {victim: "identity/*"}}
    pauses: {after: 10}
  - type: action
    name: replace every pod that holds a revoked token
    provider: {type: python, module: chaosblink.actions, func: revert}
  - type: probe
    name: identity has its nodes, all ready
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: identity, within: 30}}
