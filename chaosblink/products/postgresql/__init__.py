"""PostgreSQL with streaming replication, and the poolers in front of it."""
