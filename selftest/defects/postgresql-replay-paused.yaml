title: A standby has stopped replaying
command: chaosblink exec postgresql-2 psql -c 'SELECT pg_wal_replay_pause()'
experiment: redis-replica-kill
breaks: bystanders-lose-nothing
verdict: unknown
because: '^round 1: postgresql on postgresql-2 was not read completely: .*replay of'
