# The safest values that we found, on top of owner.yaml. docs/findings.md says what they cure, and what they do not.
postgresql-ha:
  postgresql:
    # `syncReplication` configures only the first primary, and only until it restarts. ALTER SYSTEM writes into the data
    # folder, which every standby clones. These scripts run only at the first start: run the statements yourself on
    # each server of an existing installation.
    initdbScripts:
      safest.sql: |
        GRANT pg_monitor TO sr_check_user; -- for detach_false_primary
        ALTER SYSTEM SET synchronous_standby_names =
          'ANY 1 ("postgresql-ha-postgresql-0", "postgresql-ha-postgresql-1", "postgresql-ha-postgresql-2")';
  pgpool:
    # A former primary would answer reads with old data.
    useLoadBalancing: false
    # Of two primaries, use the one that the standby follows.
    configuration: |
      detach_false_primary = on
    # By default, PgPool checks every 30 s, and retries five times.
    extraEnvVars:
      - {name: PGPOOL_SR_CHECK_PERIOD, value: "3"}
      - {name: PGPOOL_HEALTH_CHECK_PERIOD, value: "3"}
      - {name: PGPOOL_HEALTH_CHECK_TIMEOUT, value: "3"}
      - {name: PGPOOL_HEALTH_CHECK_MAX_RETRIES, value: "1"}
      - {name: PGPOOL_HEALTH_CHECK_RETRY_DELAY, value: "1"}
      - {name: PGPOOL_CONNECT_TIMEOUT, value: "3000"}
redis:
  sentinel: {downAfterMilliseconds: 5000, failoverTimeout: 15000}
  # The first two lines are the chart's own. A master without a replica stops writing before the Sentinels replace it.
  commonConfiguration: |-
    appendonly yes
    save ""
    min-replicas-to-write 1
    min-replicas-max-lag 2
