title: The volume's controller is killed
description: >-
  SIGKILL for the controller of the Longhorn stand-in, through which every write goes. Its replicas may differ by the
  writes in flight. The next controller starts with a replica that has every acknowledged write and rebuilds the others;
  the mounted file system waits meanwhile.
tags: [volume, videoapp, kill, heals-itself, with-uploads, local]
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
    name: kill the controller
    provider: {type: python, module: chaosblink.actions, func: kill, arguments: {victim: volume/any}}
  - type: probe
    name: three replicas are whole again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: volume, within: 60}}
