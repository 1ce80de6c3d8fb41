# The findings of docs/findings.md, by values, experiment and verdict. Any other `fail` or `unknown` fails the command.
# `one-leader-acknowledges` is unknown when two servers led, but the clients did not try both.
owner:
  postgresql-primary-kill:
    fail: [postgresql-writes-within, postgresql-applications-within]
  postgresql-primary-isolate:
    fail:
      - nothing-acknowledged-is-lost
      - one-leader-acknowledges
      - one-failover-while-held
      - postgresql-old-leader-steps-down
      - postgresql-writes-within-after-primary-isolate
      - postgresql-applications-within-after-primary-isolate
      - postgresql-redundant-within-after-primary-isolate
    unknown: [one-leader-acknowledges]
  postgresql-primary-freeze:
    fail:
      - nothing-acknowledged-is-lost
      - one-leader-acknowledges
      - one-failover-while-held
      - postgresql-old-leader-steps-down
      - postgresql-writes-within-after-primary-freeze
      - postgresql-applications-within-after-primary-freeze
      - postgresql-redundant-within-after-primary-freeze
      - postgresql-reads-never-go-back
      - postgresql-transfers-keep-their-total
    unknown: [one-leader-acknowledges]
  redis-master-kill:
    fail: [redis-writes-within, redis-applications-within]
  redis-master-isolate:
    fail: [nothing-acknowledged-is-lost, one-leader-acknowledges, one-failover-while-held]
    unknown: [one-leader-acknowledges]
  redis-master-freeze:
    fail:
      - nothing-acknowledged-is-lost
      - one-leader-acknowledges
      - one-failover-while-held
      - redis-writes-within-after-master-freeze
      - redis-applications-within-after-master-freeze
    unknown: [one-leader-acknowledges]
safest:
  postgresql-primary-isolate:
    fail:
      - nothing-acknowledged-is-lost
      - one-leader-acknowledges
      - one-failover-while-held
      - postgresql-old-leader-steps-down
      - postgresql-writes-within-after-primary-isolate
      - postgresql-applications-within-after-primary-isolate
      - postgresql-reads-never-go-back
      - postgresql-transfers-keep-their-total
    unknown: [one-leader-acknowledges]
  postgresql-primary-freeze:
    fail:
      - nothing-acknowledged-is-lost
      - one-leader-acknowledges
      - one-failover-while-held
      - postgresql-old-leader-steps-down
      - postgresql-writes-within-after-primary-freeze
      - postgresql-applications-within-after-primary-freeze
      - postgresql-reads-never-go-back
      - postgresql-transfers-keep-their-total
    unknown: [one-leader-acknowledges]
  redis-master-isolate:
    fail: [nothing-acknowledged-is-lost]
    unknown: [one-leader-acknowledges]
  redis-master-freeze:
    unknown: [one-leader-acknowledges]
