title: A Vault standby returns with an empty disk after the leader has restarted
description: >-
  The leader and a standby are down, and the disk of the standby is replaced. The leader starts first, which makes a
  majority that has the data, and the empty server joins 5 s later.
tags: [vault, disk, empty-disk-alone, local]
extensions: [{name: chaosblink, method: disk-loss-leader-first, round_takes_s: 75}]
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]
method: []
