title: A Vault standby comes back empty after the leader
description: >-
  The leader and a standby are down, and the disk of the standby is replaced. The leader starts first, which makes a
  majority that has the data, and the empty server joins 5 s later.
tags: [vault, disk, empty-disk-alone, local]
contributions: {reliability: high, availability: high}
extensions: [{name: chaosblink, round_takes_s: 75}]
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

method:
  - type: action
    name: take the leader away
    provider: {type: python, module: chaosblink.actions, func: kill, arguments: {victim: vault/leader, stays_down: true}}
  - type: action
    name: replace the disk of a standby
    provider: {type: python, module: chaosblink.actions, func: disk_loss, arguments: {victim: vault/standby, stays_down: true}}
    pauses: {after: 5}
  - type: action
    name: let the leader start
    provider: {type: python, module: chaosblink.actions, func: revert, arguments: {victim: vault/leader}}
    pauses: {after: 5}
  - type: action
    name: let the empty server start
    provider: {type: python, module: chaosblink.actions, func: revert}
  - type: probe
    name: three voters again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: vault, within: 90}}
