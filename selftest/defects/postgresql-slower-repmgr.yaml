title: repmgr tries twenty times to reconnect before it fails over
values: [postgresql-ha.postgresql.env.REPMGR_RECONNECT_ATTEMPTS=20]
experiment: postgresql-primary-kill
breaks: postgresql-writes-back
finds: [{clients: ., ms: '^\d{5}'}, {what: settings_allow}]
