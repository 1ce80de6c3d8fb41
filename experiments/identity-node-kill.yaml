title: An identity node is killed
description: >-
  SIGKILL for one of the identity nodes, drawn by the seed. The progress of each login is in the database, so the other
  node can take over at any step; the edge must stop sending requests to the dead node. Only requests that the dead node
  had already received may fail. The node then restarts, reads its secrets from Vault and serves again.
tags: [identity, zitadel, edge, kill, default, one-component, heals-itself]
contributions: {availability: high}
extensions: [{name: chaosblink, method: node-restart, round_takes_s: 45, rounds: 2}]
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]
method: []
