title: The PostgreSQL primary has a slow disk
description: >-
  Every flush on the primary takes 100 ms longer. Commits queue up and may time out, but the primary still answers and
  must not be replaced.
tags: [postgresql, pgpool, repmgr, disk, local, one-component, leader-impaired, held-then-undone]
extensions: [{name: chaosblink, ends: after-its-steps, round_takes_s: 60}]
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

method:
  - type: action
    name: slow down the primary's disk for 15 s
    provider: {type: python, module: chaosblink.actions, func: slow_disk, arguments: {victim: postgresql/primary, ms: 100}}
    pauses: {after: 15}
