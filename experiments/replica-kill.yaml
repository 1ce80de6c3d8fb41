title: A replica of the volume is killed
description: >-
  SIGKILL for one of three replicas of the Longhorn stand-in's volume. Writes continue with the other two. The killed
  replica is back within a second with outdated data. It must not serve reads, and is rebuilt while people upload.
tags: [replica, volume, videoapp, kill, heals-itself, with-uploads, local]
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
    name: kill a replica
    provider: {type: python, module: chaosblink.actions, func: kill, arguments: {victim: replica/any}}
  - type: probe
    name: three replicas are whole again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: replica, within: 60}}
