title: The Vault leader is killed while replication lags
description: >-
  The standbys receive nothing for a second, and then the leader is killed. Raft acknowledges only what a majority has,
  so nothing may be lost.
tags: [vault, raft, lag, kill, one-component, leader-goes-once, held-then-undone, held-until-served]
extensions: [{name: chaosblink, method: lag-kill, round_takes_s: 60}]
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]
method: []
