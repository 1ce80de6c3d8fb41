title: An identity pod is deleted while the Vault Agent Injector is down
description: >-
  The injector is scaled to zero, and one identity pod is deleted. The webhook's failure policy is `Fail`, so the API
  refuses to create another pod, which could not start without its secrets. The other identity node serves alone. After
  10 s the injector is back. The ReplicaSet retries at growing intervals, so the new pod may take as long again as the
  injector was down.
tags: [identity, injector, kubernetes, one-component]
extensions:
  - name: chaosblink
    ends: after-its-steps
    cluster_probes:
      - name: Kubernetes reports every pod of vault-agent-injector available
        module: chaosk8s.deployment.probes
        func: deployment_available_and_healthy
        arguments: {name: vault-agent-injector, ns: blinkchamber}
    round_takes_s: 120
runtime: {hypothesis: {strategy: before-method-only}} # Kubernetes reports a pod ready seconds after it serves
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

method:
  - type: action
    name: take the injector away and delete the pod, for 10 s
    provider: {type: python, module: chaosblink.actions, func: injector_down, arguments: {victim: identity/any}}
    pauses: {after: 10}
