# The platform file for the chart redis.
redis:
  namespace: bitnami
  selector: app.kubernetes.io/name=redis,app.kubernetes.io/component=node
  secret: redis
  keys: {password: redis-password}
sentinel:
  namespace: bitnami
  selector: app.kubernetes.io/name=redis,app.kubernetes.io/component=node
  secret: redis
  keys: {password: redis-password}
rates: {connections: 4}
