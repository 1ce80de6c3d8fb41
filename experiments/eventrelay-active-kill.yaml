title: The active event relay is killed
description: >-
  SIGKILL for the relay that sends. When its lease expires, the standby continues from the cursor, which is stored
  beside the lists: no event is skipped, and none is appended twice. Events are delayed by the length of the lease; the
  logins that cause them are not affected.
tags: [eventrelay, kill, one-component, leader-goes-once]
contributions: {reliability: high, availability: medium}
extensions: [{name: chaosblink, method: kill, role: active, round_takes_s: 60}]
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]
method: []
