title: The file service is killed
description: >-
  SIGKILL for the one server that has the volume mounted, in the middle of its writes. Its next start checks the file
  system and mounts it again; every acknowledged write must still be there.
tags: [fileservice, videoapp, kill, heals-itself, with-uploads]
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
    name: kill the file service
    provider: {type: python, module: chaosblink.actions, func: kill, arguments: {victim: fileservice/any}}
  - type: probe
    name: the file service is back
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: fileservice, within: 60}}
