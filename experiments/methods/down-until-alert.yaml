name: ${server}-down
event: ${the_server} is down until an alert reports it
description: The server stays down until the alert that the file's `configuration` names has reached its receiver.
ends: by-itself
steps:
  - type: action
    name: take ${the_server} away
    provider:
      type: python
      module: chaosblink.actions
      func: kill
      arguments: {victim: "${victim}", ttl: "${ttl}", stays_down: true}
  - type: probe
    name: the alert reaches its receiver
    provider: {type: python, module: chaosblink.probes, func: alert_comes, arguments: {alert: "${alert}"}}
  - type: action
    name: let it start again
    provider: {type: python, module: chaosblink.actions, func: revert}
  - type: probe
    name: the alert ends
    provider: {type: python, module: chaosblink.probes, func: alert_ends, arguments: {alert: "${alert}"}}
