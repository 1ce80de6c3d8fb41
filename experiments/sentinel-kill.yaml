title: A Sentinel is killed
description: >-
  SIGKILL for one of the three Sentinels, drawn by the seed; it stays down for 10 s (a supervisor would restart it
  within 0.1 s, too fast for any client to notice). The other two are a majority. No client may notice and no master may
  change. The Sentinel must remember its masters and peers after its restart, and the others must recognise it.
tags: [sentinel, redis, kill, one-component, leader-untouched]
contributions: {reliability: high, availability: high}
extensions: [{name: chaosblink, round_takes_s: 45}]
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

steady-state-hypothesis:
  title: Every Sentinel knows the others and every master, logins succeed
  probes:
    - type: probe
      name: the platform is steady
      tolerance: true
      provider: {type: python, module: chaosblink.probes, func: steady, arguments: {components: [sentinel, redis]}}

method:
  - type: action
    name: kill one Sentinel
    provider: {type: python, module: chaosblink.actions, func: kill, arguments: {victim: sentinel/any, stays_down: true}}
    pauses: {after: 10}
  - type: action
    name: let it run again
    provider: {type: python, module: chaosblink.actions, func: revert}
  - type: probe
    name: every Sentinel agrees again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: sentinel, within: 60}}
