title: The identity service's Vault tokens are revoked
description: >-
  Identity's service account is deleted and created again. Tokens are bound to its UID, so the tokens of all its
  pods become invalid; the experiment checks that Vault refuses each of them. Running nodes keep the secrets that they
  have read. After 10 s every pod is replaced, one after the other, and logs in to Vault with a token of the new
  account.
tags: [identity, token, kubernetes, one-component, every-pod-replaced]
extensions: [{name: chaosblink, ends: after-its-steps, round_takes_s: 120}]
runtime: {hypothesis: {strategy: before-method-only}} # Kubernetes reports a pod ready seconds after it serves
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

method:
  - type: action
    name: revoke every token for 10 s
    provider: {type: python, module: chaosblink.actions, func: token_revoke, arguments: {victim: "identity/*"}}
    pauses: {after: 10}
