title: A PostgreSQL standby and half of the monitoring are down
description: >-
  One Prometheus and one Alertmanager are killed and stay down, then a standby is killed too. The alert must still reach
  its receiver, and only once: each Prometheus and each Alertmanager can do all the work alone.
tags: [postgresql, prometheus, alertmanager, alert, down-until-alert]
extensions: [{name: chaosblink, ends: by-itself, round_takes_s: 140}]
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

method:
  - type: action
    name: take a Prometheus away
    provider: {type: python, module: chaosblink.actions, func: kill, arguments: {victim: prometheus/any, stays_down: true}}
  - type: action
    name: take an Alertmanager away
    provider: {type: python, module: chaosblink.actions, func: kill, arguments: {victim: alertmanager/any, stays_down: true}}
  - type: action
    name: take it away
    provider: {type: python, module: chaosblink.actions, func: kill, arguments: {victim: postgresql/standby, stays_down: true}}
  - type: probe
    name: the alert reaches its receiver
    provider: {type: python, module: chaosblink.probes, func: alert_comes, arguments: {alert: PostgreSQLDown}}
  - type: action
    name: let it start again
    provider: {type: python, module: chaosblink.actions, func: revert}
  - type: probe
    name: the alert ends
    provider: {type: python, module: chaosblink.probes, func: alert_ends, arguments: {alert: PostgreSQLDown}}
