title: The master of a Redis set has a slow link
description: >-
  Every packet from the master arrives 100 ms late. That is far below the Sentinels' timeout, so they must not replace
  it.
tags: [redis, sentinel, network, local, one-component, leader-impaired, held-then-undone]
extensions: [{name: chaosblink, ends: after-its-steps, round_takes_s: 60}]
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]
configuration: {set: {type: env, key: CHAOSBLINK_SET, default: "1"}}

method:
  - type: action
    name: delay the master's packets for 15 s
    provider: {type: python, module: chaosblink.actions, func: delay, arguments: {victim: "redis/master@${set}", ms: 100}}
    pauses: {after: 15}
