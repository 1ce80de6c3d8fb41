"""Makes backups of a local platform and restores them, for experiments and for the restore drill."""
