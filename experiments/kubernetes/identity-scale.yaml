title: The identity service is scaled out and in again
description: >-
  Identity's Deployment gets one more pod, as with `kubectl scale`. It reads its secrets from Vault through the
  injector and takes its share of the logins for 15 s; then the ReplicaSet removes a pod of its choice. No login may
  fail, neither when a node joins nor when one leaves.
tags: [identity, scale, kubernetes, one-component, held-then-undone]
extensions: [{name: chaosblink, ends: after-its-steps, round_takes_s: 90}]
runtime: {hypothesis: {strategy: before-method-only}} # Kubernetes reports a pod ready seconds after it serves
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

method:
  - type: action
    name: scale out by one pod for 15 s
    provider: {type: python, module: chaosblink.actions, func: scale, arguments: {victim: "identity/*"}}
    pauses: {after: 15}
