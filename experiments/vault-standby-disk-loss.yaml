title: A Vault standby comes back with an empty disk
description: >-
  The disk of one of three servers is replaced. The other two continue, and the leader sends all data to the empty one.
tags: [vault, disk, empty-disk, local]
contributions: {reliability: high, availability: high}
extensions: [{name: chaosblink, round_takes_s: 60}]
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

method:
  - type: action
    name: replace the disk of a standby
    provider: {type: python, module: chaosblink.actions, func: disk_loss, arguments: {victim: vault/standby}}
  - type: probe
    name: three voters again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: vault, within: 90}}
