title: Logins fail when the cache is lost
patches:
  - file: platform/identity/zitadel_standin/cache.py
    old: metrics.CACHE_REQUESTS.labels("error").inc()
    new: raise
experiment: redis-master-kill
breaks: no-login-fails-without-cache
finds: [{errors: '\w+:500'}]
