title: A Redis replica comes back with an empty disk
description: >-
  The disk of the replica of one set is replaced. The master refuses writes until the replica has a whole copy, because
  a set accepts no write that only one server would have.
tags: [redis, sentinel, disk, empty-disk, local]
contributions: {reliability: high, availability: high}
extensions: [{name: chaosblink, round_takes_s: 60}]
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

configuration:
  # Which of the three sets: 1 is identity's cache and the event queues.
  set: {type: env, key: CHAOSBLINK_SET, default: "1"}

method:
  - type: action
    name: replace the disk of a replica
    provider: {type: python, module: chaosblink.actions, func: disk_loss, arguments: {victim: "redis/replica@${set}"}}
  - type: probe
    name: every set has its replica again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: redis, within: 90}}
