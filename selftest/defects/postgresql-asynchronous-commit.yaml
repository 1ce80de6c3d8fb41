title: PostgreSQL acknowledges a commit before a standby has it
values: [postgresql-ha.postgresql.env.PG_SYNCHRONOUS_COMMIT=off]
experiment: postgresql-primary-kill
breaks: nothing-acknowledged-is-lost
finds: [{what: lost, detail: primary}]
rounds: 3
