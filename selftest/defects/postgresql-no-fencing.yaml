title: A thawed primary is not fenced and still acknowledges writes
# Three safeguards each prevent this: synchronous commits, the guard and PgPool's follower.
values: [postgresql-ha.postgresql.env.PG_SYNCHRONOUS_COMMIT=local]
patches:
  - {file: platform/chart/files/postgresql/guard.sh, old: "fence() {", new: "fence() { return 0;"}
  - file: platform/chart/files/pgpool/follow.sh
    old: request_restart() {
    new: request_restart() { [[ $INSTANCE != pgpool-1 ]] || sleep infinity;
experiment: postgresql-primary-freeze
wait_s: 5
breaks: one-leader-acknowledges
finds: [{what: two_leaders, server: postgresql-0}]
rounds: 2
