title: A new Redis master dies without a replica, and the old master returns first
description: >-
  SIGKILL for the master of one set, which stays down. Its successor takes writes alone for 10 s, and is killed too. Then
  the old master returns, which has missed those writes. It must refuse the Sentinels' promotion, so the set takes no
  writes until the lone master is back, 15 s later. That server must then still have what it acknowledged.
tags: [redis, sentinel, kill, one-component, lone-leader-dies, held-then-undone]
extensions: [{name: chaosblink, ends: after-its-steps, round_takes_s: 75, rounds: 1, redis_wait: true}]
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]
configuration: {set: {type: env, key: CHAOSBLINK_SET, default: "1"}}

method:
  - type: action
    name: kill the master
    provider: {type: python, module: chaosblink.actions, func: kill, arguments: {victim: "redis/master@${set}", ttl: 180, stays_down: true}}
  - type: probe
    name: its replica leads
    provider: {type: python, module: chaosblink.probes, func: fails_over, arguments: {component: redis}}
    pauses: {after: 10}
  # Another selector for the same role, so that the first kill can be undone by itself.
  - type: action
    name: kill the lone master
    provider: {type: python, module: chaosblink.actions, func: kill, arguments: {victim: "redis/master@${set}:1", ttl: 180, stays_down: true}}
  - type: action
    name: let the old master start again
    provider: {type: python, module: chaosblink.actions, func: revert, arguments: {victim: "redis/master@${set}"}}
    pauses: {after: 15}
