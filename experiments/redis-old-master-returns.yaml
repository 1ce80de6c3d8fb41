title: A cut-off Redis master returns after its successor has died
description: >-
  The master of one set is cut off for a minute, longer than the Sentinels try to demote it. Its successor takes writes
  alone, and is killed. Then the partition ends, and the old master still says that it leads. It must take no writes, and
  the lone master, which is back 15 s later, must keep what it acknowledged.
tags: [redis, sentinel, partition, kill, one-component, lone-leader-dies, held-then-undone]
extensions: [{name: chaosblink, ends: after-its-steps, round_takes_s: 130, rounds: 1, redis_wait: true}]
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]
configuration: {set: {type: env, key: CHAOSBLINK_SET, default: "1"}}

method:
  - type: action
    name: cut the master off
    provider: {type: python, module: chaosblink.actions, func: isolate, arguments: {victim: "redis/master@${set}", ttl: 180}}
  - type: probe
    name: its replica leads
    provider: {type: python, module: chaosblink.probes, func: fails_over, arguments: {component: redis}}
    pauses: {after: 60}
  # Another selector for the same role, so that the partition can be undone by itself.
  - type: action
    name: kill the lone master
    provider: {type: python, module: chaosblink.actions, func: kill, arguments: {victim: "redis/master@${set}:1", ttl: 180, stays_down: true}}
  - type: action
    name: end the old master's partition
    provider: {type: python, module: chaosblink.actions, func: revert, arguments: {victim: "redis/master@${set}"}}
    pauses: {after: 15}
