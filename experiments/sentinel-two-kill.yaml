title: Two Sentinels are killed at once
description: >-
  SIGKILL for two of the three Sentinels at once; they stay down for 10 s. Until one is back there is no majority: no
  failover is possible, and the edge no longer sees two Sentinels name a master for identity's cache. Clients that know
  their master keep writing, logins use SQL, and no master may change when the two restart.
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
    name: kill two Sentinels
    provider: {type: python, module: chaosblink.actions, func: kill, arguments: {victim: "sentinel/any:2", stays_down: true}}
    pauses: {after: 10}
  - type: action
    name: let it run again
    provider: {type: python, module: chaosblink.actions, func: revert}
  - type: probe
    name: every Sentinel agrees again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: sentinel, within: 60}}
