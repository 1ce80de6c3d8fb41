title: A Vault standby comes back empty while the leader is down
description: >-
  The leader is down for 10 s and the disk of a standby is replaced meanwhile, so one server alone has the data. It
  cannot become the leader alone, and an empty server must not: writes wait for the old leader.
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
    provider: {type: python, module: chaosblink.actions, func: disk_loss, arguments: {victim: vault/standby}}
    pauses: {after: 10}
  - type: action
    name: let the leader start
    provider: {type: python, module: chaosblink.actions, func: revert}
  - type: probe
    name: three voters again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: vault, within: 90}}
