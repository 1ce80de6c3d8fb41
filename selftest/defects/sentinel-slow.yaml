title: Sentinel waits 12 s before it declares a master dead
values: [redis.sentinel.env.SENTINEL_DOWN_AFTER_MS=12000]
experiment: redis-master-kill
breaks: redis-writes-back
finds: [{clients: ., ms: '^\d{5}'}, {what: settings_allow}]
