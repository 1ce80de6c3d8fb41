title: A Redis replica comes back empty while its master is down
description: >-
  The master of one set is down for 10 s and the disk of its replica is replaced meanwhile. A Sentinel that promoted
  the empty replica would lose the whole set, since the master would copy it: writes wait for the master.
tags: [redis, sentinel, disk, empty-disk-alone, local]
contributions: {reliability: high, availability: high}
extensions: [{name: chaosblink, round_takes_s: 75}]
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

configuration:
  # Which of the three sets: 1 is identity's cache and the event queues.
  set: {type: env, key: CHAOSBLINK_SET, default: "1"}

method:
  - type: action
    name: take the master away
    provider: {type: python, module: chaosblink.actions, func: kill, arguments: {victim: "redis/master@${set}", stays_down: true}}
  - type: action
    name: replace the disk of a replica
    provider: {type: python, module: chaosblink.actions, func: disk_loss, arguments: {victim: "redis/replica@${set}"}}
    pauses: {after: 10}
  - type: action
    name: let the master start
    provider: {type: python, module: chaosblink.actions, func: revert}
  - type: probe
    name: every set has its replica again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: redis, within: 90}}
