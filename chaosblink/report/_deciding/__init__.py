"""What `outcome` reads to decide a run, and what it suggests for accepting a failure."""
