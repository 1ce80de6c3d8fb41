title: One Sentinel alone can declare a master dead
values: [redis.sentinel.env.SENTINEL_QUORUM=1]
suite: sentinel
breaks: sentinel/a-majority-is-needed-and-there-is-one
because: quorum 1
configuration: true
ci: conformance
