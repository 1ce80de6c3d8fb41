name: ${server}-down
event: ${the_server} is down until an alert reports it
description: The server stays down until the alert that the file's `configuration` names has reached its receiver.
ends: by-itself
steps:
  - name: take ${the_server} away
    action: kill
    arguments: {victim: "${victim}", ttl: "${ttl}", stays_down: true}
  - name: the alert reaches its receiver
    probe: alert_comes
    arguments: {alert: "${alert}"}
  - name: let it start again
    action: revert
  - name: the alert ends
    probe: alert_ends
    arguments: {alert: "${alert}"}
