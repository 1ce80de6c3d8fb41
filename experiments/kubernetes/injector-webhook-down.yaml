title: An identity pod is deleted while the Vault Agent Injector is down
description: >-
  The injector is scaled to zero, and one identity pod is deleted. The webhook's failure policy is `Fail`, so the API
  refuses to create another pod, which could not start without its secrets. The other identity node serves alone. After
  10 s the injector is back. The ReplicaSet retries at growing intervals, so the new pod may take as long again as the
  injector was down.
tags: [identity, injector, kubernetes, one-component]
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
      name: Kubernetes reports every pod of vault-agent-injector available
      tolerance: true
      provider:
        type: python
        module: chaosk8s.deployment.probes
        func: deployment_available_and_healthy
        arguments: {name: vault-agent-injector, ns: blinkchamber}

method:
  - type: action
    name: take the injector away and delete the pod, for 10 s
    provider: {type: python, module: chaosblink.actions, func: injector_down, arguments: {victim: identity/any}}
    pauses: {after: 10}
  - type: action
    name: give the injector its pods back
    provider: {type: python, module: chaosblink.actions, func: revert}
  - type: probe
    name: every identity node is ready again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: identity, within: 60}}
