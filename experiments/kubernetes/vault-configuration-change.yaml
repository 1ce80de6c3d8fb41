title: Vault is reconfigured under load
description: >-
  A Helm upgrade changes one of Vault's settings, Raft's performance multiplier, and a rollback changes it back. Every
  node restarts twice, one after the other. Writes pause only for elections, and logins do not need Vault.
tags: [vault, configuration, kubernetes, one-component, every-pod-replaced-twice, held-then-undone]
contributions: {reliability: high, availability: high}
extensions: [{name: chaosblink, round_takes_s: 240}]
runtime: {hypothesis: {strategy: before-method-only}} # Kubernetes reports a pod ready seconds after it serves
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

steady-state-hypothesis:
  title: Three voters, the leader answers, logins succeed
  probes:
    - type: probe
      name: the platform is steady
      tolerance: true
      provider: {type: python, module: chaosblink.probes, func: steady, arguments: {components: [vault]}}
    - type: probe
      name: Kubernetes reports every vault pod ready
      tolerance: true
      provider:
        type: python
        module: chaosk8s.pod.probes
        func: pods_in_conditions
        arguments:
          label_selector: app.kubernetes.io/component=vault
          ns: blinkchamber
          conditions: [{type: Ready, status: "True"}]

method:
  - type: action
    name: change the setting
    provider:
      type: python
      module: chaosblink.actions
      func: upgrade
      arguments: {victim: "vault/*", values: {vault.env.VAULT_PERFORMANCE_MULTIPLIER: "2"}}
  - type: probe
    name: vault is redundant with it
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: vault, within: 60}}
  - type: action
    name: change it back
    provider: {type: python, module: chaosblink.actions, func: revert}
  - type: probe
    name: vault is whole again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: vault, within: 60}}
