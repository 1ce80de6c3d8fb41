title: A Redis replica is down for more than a minute
description: >-
  The replica of one set is killed and stays down until the alert for it has reached its receiver. The set accepts no
  writes meanwhile; reads and logins continue. The alert arrives once, and is resolved when the replica is back.
tags: [redis, prometheus, alertmanager, alert, down-until-alert]
contributions: {reliability: high, availability: high}
extensions: [{name: chaosblink, round_takes_s: 140}]
controls: [{name: chaosblink, provider: {type: python, module: chaosblink.controls}}]

configuration:
  # Which of the three sets: 1 is identity's cache and the event queues.
  set: {type: env, key: CHAOSBLINK_SET, default: "1"}

method:
  - type: action
    name: take it away
    provider: {type: python, module: chaosblink.actions, func: kill, arguments: {victim: "redis/replica@${set}", stays_down: true}}
  - type: probe
    name: the alert reaches its receiver
    provider: {type: python, module: chaosblink.probes, func: alert_comes, arguments: {alert: RedisDown}}
  - type: action
    name: let it start again
    provider: {type: python, module: chaosblink.actions, func: revert}
  - type: probe
    name: the alert ends
    provider: {type: python, module: chaosblink.probes, func: alert_ends, arguments: {alert: RedisDown}}
  - type: probe
    name: redis is redundant again
    provider: {type: python, module: chaosblink.probes, func: becomes_redundant, arguments: {component: redis, within: 60}}
