title: Redis has no append-only file during a power cut
patches:
  - {file: platform/chart/files/redis/redis.conf, old: appendonly yes, new: appendonly no}
experiment: redis-all-kill
breaks: power-cut-loss-is-bounded
finds: [{what: lost, count: '\d{3}'}]
