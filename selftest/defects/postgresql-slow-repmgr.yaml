title: repmgr tries ten times to reconnect before it fails over
values: [postgresql-ha.postgresql.env.REPMGR_RECONNECT_ATTEMPTS=10]
experiment: postgresql-primary-kill
# On a quick machine the outage itself stays just within the promise.
breaks: postgresql-configured-bound
because: settings allow an outage of 1\d{4} ms
configuration: true
