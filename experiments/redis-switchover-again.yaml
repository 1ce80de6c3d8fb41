title: The master of a Redis set hands over twenty times in a row
description: >-
  Each master hands over as soon as the set has its replica again, as in a week of releases. No write may be lost, and
  no handover may take longer than the first.
tags: [redis, sentinel, switchover, one-component, many-switchovers]
contributions: {reliability: high, availability: high}
extensions: [{name: chaosblink, round_takes_s: 240, rounds: 1}]
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

configuration:
  # Which of the three sets: 1 is identity's cache and the event queues.
  set: {type: env, key: CHAOSBLINK_SET, default: "1"}

method:
  - type: action
    name: have the master of the set hand over
    provider: {type: python, module: chaosblink.actions, func: switchover, arguments: {victim: "redis/master@${set}", times: 20}}
  - type: probe
    name: the set has its replica again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: redis, within: 30}}
