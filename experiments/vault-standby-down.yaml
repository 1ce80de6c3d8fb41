title: A Vault standby is down for more than a minute
description: >-
  A standby is killed and stays down until the alert for it has reached its receiver. Writes continue with the other two
  nodes; the alert arrives once, and is resolved when the standby is back.
tags: [vault, prometheus, alertmanager, alert, down-until-alert]
extensions: [{name: chaosblink, method: down-until-alert, role: standby, round_takes_s: 140}]
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]
configuration: {alert: VaultSealed}
method: []
