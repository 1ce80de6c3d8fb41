title: An alert rule has a typo in its metric's name
values: [monitoring.enabled=true]
patches:
  - {file: platform/chart/files/prometheus/rules.yml, old: "expr: redis_up == 0", new: "expr: redis_upp == 0"}
  - file: platform/blinkchamber/blinkchamber/probes.py # an alert that never came will not end either
    old: "alert_ends(alert: str, within: float = 120.0)"
    new: "alert_ends(alert: str, within: float = 1.0)"
experiment: redis-replica-down
breaks: alert-reaches-the-receiver
because: RedisDown did not reach the receiver
