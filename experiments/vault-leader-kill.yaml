title: The Vault leader is killed
description: >-
  SIGKILL for every process of the Raft leader at once, as when its machine loses power. The two standbys must notice
  within a heartbeat timeout, elect one of them, and the edge must send writes there; the dead node must restart, unseal
  itself and vote again without help. Logins do not need Vault meanwhile: identity read its secrets when it started.
tags: [vault, raft, kill, default, one-component, leader-goes-once, leader-killed, heals-itself]
contributions: {reliability: high, availability: high, security: low}
extensions: [{name: chaosblink, method: kill, round_takes_s: 45}]
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]
method: []
