# The owner's names for metrics, and the alerts. One group: its rules are evaluated in this order, so that an alert sees
# the records of the same moment. A critical alert silences the warnings of its component (alertmanager/start.sh).
groups:
  - name: platform
    rules:
      - {record: postgresql_up, expr: "pg_up or up{job='postgresql'} == 0"}
      - {record: postgresql_connections_active, expr: "sum by (instance) (pg_stat_activity_count{state='active'})"}
      - {record: postgresql_connections_idle, expr: "sum by (instance) (pg_stat_activity_count{state='idle'})"}
      # Counts transactions: no metric counts queries.
      - {record: postgresql_queries_total, expr: "sum by (instance) (pg_stat_database_xact_commit + pg_stat_database_xact_rollback)"}
      - {record: postgresql_replication_lag_seconds, expr: "max by (instance) (pg_standby_lag_seconds)"}
      - {record: postgresql_replication_status, expr: "max by (instance) (pg_standby_streaming and pg_standby_in_recovery == 1 or pg_standby_standbys > bool 0)"}
      - {record: redis_used_memory_bytes, expr: "redis_memory_used_bytes"}
      - {record: redis_sentinel_slaves, expr: "sum by (instance) (redis_sentinel_master_slaves)"}
      - {record: vault_raft_storage_is_leader, expr: "max by (instance) (vault_core_active)"}
      - {record: vault_core_ha_mode, expr: "0 * max by (instance) (vault_core_active) + on () group_left () (count(count by (instance) (vault_core_active)) > bool 1)"}

      # The series with an empty cluster never changes: it stays at 1 on a former standby, at 0 on the first server.
      - record: vault_unsealed
        expr: >-
          min by (instance) ((vault_core_unsealed{cluster!=""} or on (instance) vault_core_unsealed{cluster=""})
          or up{job="vault"} == 0)

      # The owner's three. A dead server has no metrics of its own, so each also checks if they are absent.
      - alert: PostgreSQLDown
        expr: postgresql_up == 0
        for: 1m
        labels: {severity: critical, component: postgresql}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          runbook: "chaosblink logs {{ $labels.instance }} says why it does not start; chaosblink status, which server leads now"
      - alert: RedisDown
        expr: redis_up == 0 or up{job=~"redis|sentinel"} == 0
        for: 1m
        labels: {severity: critical, component: redis}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          runbook: "chaosblink logs {{ $labels.instance }}; with one server, a set has one copy of its new writes"
      - alert: VaultSealed
        expr: vault_unsealed == 0
        for: 1m
        labels: {severity: critical, component: vault}
        annotations: &unseal
          summary: "{{ $labels.instance }} is sealed or does not answer"
          runbook: "vault status on {{ $labels.instance }}; if it is sealed: vault operator unseal, or restart it where it unseals itself"
      - alert: VaultUnsealed # the owner's name for the same
        expr: vault_unsealed == 0
        for: 1m
        labels: {severity: critical, component: vault}
        annotations: *unseal

      # Early warnings: the platform still works, but the next fault may stop it.
      - alert: PostgreSQLNotRedundant
        expr: max(pg_standby_standbys) < count(postgresql_up) - 1
        for: 2m
        labels: {severity: warning, component: postgresql}
        annotations:
          summary: "{{ $value }} standbys stream from the primary"
          runbook: "chaosblink status names the standby; chaosblink logs says why it does not stream"
      - alert: PostgreSQLReplicationLag
        expr: postgresql_replication_lag_seconds > 30
        for: 2m
        labels: {severity: warning, component: postgresql}
        annotations:
          summary: "{{ $labels.instance }} is {{ $value | humanizeDuration }} behind"
          runbook: "psql: SELECT * FROM pg_stat_replication on the primary; a long query on the standby holds replay back"
      - alert: PostgreSQLWatcherHangs
        expr: pg_watcher_silent_seconds > 30
        for: 1m
        labels: {severity: warning, component: postgresql}
        annotations:
          summary: "{{ $labels.instance }} has not heard from its {{ $labels.name }} for {{ $value | humanizeDuration }}"
          runbook: "without it there is no failover: restart the pod or instance of that watcher"
      - alert: RedisNotRedundant
        # Redis counts the lease of a lone master as a replica.
        expr: >-
          (redis_connected_slaves < 1 or on (instance) redis_connected_slave_offset_bytes{slave_ip="lease"})
          and on (instance) redis_instance_info{role="master"}
        for: 2m
        labels: {severity: warning, component: redis}
        annotations:
          summary: "{{ $labels.instance }} has no replica, so its writes have only one copy"
          runbook: "chaosblink status names the replica; chaosblink logs says why it does not follow"
      - alert: SentinelsDisagree
        expr: count by (master_name) (count by (master_name, master_address) (redis_sentinel_master_status)) > 1
        for: 1m
        labels: {severity: warning, component: redis}
        annotations:
          summary: "Sentinels name different masters of {{ $labels.master_name }}"
          runbook: "/files/ask-sentinel.sh 2 localhost 'sentinel get-master-addr-by-name {{ $labels.master_name }}' on each; sentinel reset on the odd one"
      - alert: VaultNodeMissing
        expr: count(vault_core_active) < count(up{job="vault"}) or max(vault_autopilot_failure_tolerance) < 1
        for: 2m
        labels: {severity: warning, component: vault}
        annotations:
          summary: "Vault would not survive the loss of a node"
          runbook: "vault operator raft list-peers, and vault operator raft autopilot state"
      - alert: ServerDown
        expr: up{job=~"identity|edge|eventrelay"} == 0 or haproxy_server_status{proxy="pgpool", server!~".*-again", state="UP"} == 0
        for: 2m
        labels: {severity: warning, component: frontend}
        annotations:
          summary: "{{ $labels.server }}{{ $labels.instance }} does not answer"
          runbook: "chaosblink status, then chaosblink logs; the other instance carries all of the load"
      - alert: EventsLate
        expr: max(eventrelay_lag_seconds) > 60 or sum by (queue) (eventrelay_queue_depth) > 1000
        for: 1m
        labels: {severity: warning, component: eventrelay}
        annotations:
          summary: "Events wait to be delivered"
          runbook: "chaosblink status: one relay must be active, a consumer must work, and Redis set 1 must accept writes"
      - alert: NobodyLogsIn
        expr: login_succeeded == 0
        for: 1m
        labels: {severity: warning, component: identity}
        annotations:
          summary: "No login has succeeded for a minute"
          runbook: "chaosblink logs canary-0 names the step that fails; chaosblink status, which server it needs"
      # 14.4 times the rate that uses up a monthly budget of 0.1 %, in a long and a short window.
      # Without database and cache, identity answers 404. That counts only on two routes where users cannot cause a 404.
      - alert: LoginsFail
        expr: >-
          min(rate(haproxy_backend_http_responses_total{proxy="identity", code="5xx"}[5m])
          / ignoring (code) rate(haproxy_backend_http_requests_total{proxy="identity"}[5m])) > 0.0144
          and min(rate(haproxy_backend_http_responses_total{proxy="identity", code="5xx"}[50s])
          / ignoring (code) rate(haproxy_backend_http_requests_total{proxy="identity"}[50s])) > 0.0144
          or sum(rate(zitadel_http_requests_duration_seconds_count{route=~"/oauth/v2/(authorize|token)", status="404"}[5m]))
          / sum(rate(zitadel_http_requests_duration_seconds_count{route=~"/oauth/v2/(authorize|token)"}[5m])) > 0.0144
          and sum(rate(zitadel_http_requests_duration_seconds_count{route=~"/oauth/v2/(authorize|token)", status="404"}[50s]))
          / sum(rate(zitadel_http_requests_duration_seconds_count{route=~"/oauth/v2/(authorize|token)"}[50s])) > 0.0144
        for: 2m
        labels: {severity: warning, component: identity}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the requests to identity fail"
          runbook: "chaosblink status: identity needs PostgreSQL; chaosblink logs identity-0"
      - alert: BackupTooOld
        expr: min(pg_backup_age_seconds{kind=~"full|incr"}) > 7500 or max(pg_backup_age_seconds{kind=~"vault|redis"}) > 3600
        for: 5m
        labels: {severity: warning, component: backup}
        annotations:
          summary: "The last backup is {{ $value | humanizeDuration }} old"
          runbook: "chaosblink logs backup-0 says why none was made since"
      - alert: BackupUnproven
        expr: min(pg_backup_age_seconds{kind="drill"}) > 180000
        for: 5m
        labels: {severity: warning, component: backup}
        annotations:
          summary: "No backup was restored for {{ $value | humanizeDuration }}"
          runbook: "chaosblink restore-drill tries it now"
      - alert: BackupDown
        expr: probe_success{job="backup"} == 0 or (count(count by (kind) (pg_backup_age_seconds{kind=~"full|vault|redis"})) or vector(0)) < 3 and on () probe_success{job="backup"}
        for: 3m
        labels: {severity: warning, component: backup}
        annotations:
          summary: "Backups do not run, or none was made yet"
          runbook: "chaosblink status, then chaosblink logs backup-0"
      - alert: DiskNearlyFull
        expr: max by (mountpoint) (1 - node_filesystem_avail_bytes / node_filesystem_size_bytes) > 0.9
        for: 5m
        labels: {severity: warning, component: disk}
        annotations:
          summary: "The disk of the servers' data is {{ $value | humanizePercentage }} full"
          runbook: "df -h shows it; servers stop when it is full, and PostgreSQL's standbys and backups grow first"
      - alert: CertificateEnds
        # Certificates are valid for hours if they are renewed, else for months.
        expr: certificate_ends_seconds - time() < 4 * 3600 or
          (probe_ssl_earliest_cert_expiry - time() < 7 * 86400 unless on () count(certificate_ends_seconds))
        for: 2m
        labels: {severity: warning, component: certificates}
        annotations:
          summary: "The certificate of {{ or $labels.server $labels.instance }} ends in {{ $value | humanizeDuration }}"
          runbook: "chaosblink logs certificates-0 says why it was not renewed; in a cluster chaosblink up replaces all of them"
