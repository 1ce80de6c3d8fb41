"""Follows a failover of PostgreSQL as its manager would, from what the servers show today."""
