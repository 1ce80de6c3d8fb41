title: One PgPool keeps sending writes to a primary that has become a standby
patches:
  - file: platform/chart/files/pgpool/follow.sh
    old: request_restart() {
    new: request_restart() { [[ $INSTANCE != pgpool-1 ]] || sleep infinity;
  # This step stops PgPool's parent. Without the restart, PgPool would be frozen instead.
  - file: platform/chart/files/pgpool/kill.sh
    old: kill_idle_children() {
    new: kill_idle_children() { [[ $INSTANCE != pgpool-1 ]] || return 0;
experiment: postgresql-switchover
wait_s: 5
breaks: postgresql-switchover-writes-back
finds: [{errors: '25006'}] # SQLSTATE of a write in a read-only transaction
rounds: 2
