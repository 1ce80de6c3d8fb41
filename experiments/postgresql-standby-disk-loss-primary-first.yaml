title: A PostgreSQL standby returns with an empty disk after the primary has restarted
description: >-
  The primary and a standby are down, and the disk of the standby is replaced. The primary starts first, and the empty
  server 5 s later: it has to copy the server that leads by then.
tags: [postgresql, repmgr, disk, empty-disk-alone, local]
extensions: [{name: chaosblink, method: disk-loss-leader-first, round_takes_s: 75}]
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]
method: []
