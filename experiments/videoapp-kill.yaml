title: An instance of the video application is killed
description: >-
  SIGKILL for one of two instances while it converts a film. The other one accepts the uploads; the film is converted
  once, by either instance.
tags: [videoapp, kill, heals-itself, with-uploads]
contributions: {reliability: high, availability: high}
extensions: [{name: chaosblink, round_takes_s: 60}]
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
    name: kill an instance
    provider: {type: python, module: chaosblink.actions, func: kill, arguments: {victim: videoapp/any}}
  - type: probe
    name: both instances work again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: videoapp, within: 60}}
