title: A replica of the volume hangs
description: >-
  SIGSTOP for one of three replicas for 20 s. A write waits for all of them, so every upload waits until the controller
  detaches the silent one, after 8 s as in Longhorn. When it resumes, it is rebuilt.
tags: [replica, volume, videoapp, freeze, with-uploads, local]
contributions: {reliability: high, availability: high}
extensions: [{name: chaosblink, round_takes_s: 80}]
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

steady-state-hypothesis:
  title: Three replicas are whole, both instances of the application work, logins succeed
  probes:
    - type: probe
      name: the platform is steady
      tolerance: true
      provider: {type: python, module: chaosblink.probes, func: steady, arguments: {components: [volume, videoapp]}}

method:
  - type: action
    name: freeze a replica for 20 s
    provider: {type: python, module: chaosblink.actions, func: pause, arguments: {victim: replica/any}}
    pauses: {after: 20}
  - type: action
    name: thaw it
    provider: {type: python, module: chaosblink.actions, func: revert}
  - type: probe
    name: three replicas are whole again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: replica, within: 60}}
