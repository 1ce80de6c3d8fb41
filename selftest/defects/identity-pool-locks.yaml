title: A request holds one pooled connection while it waits for a second, so a backlog locks identity's pool
patches:
  - file: platform/identity/zitadel_standin/database.py
    old: "self.connection() as connection:\n            return await (await connection.execute(query, parameters, prepare"
    new: "self.connection(), self.connection() as connection:\n            return await (await connection.execute(query, parameters, prepare"
experiment: postgresql-primary-kill
load: "40"
breaks: logins-recover-with-postgresql
finds: [{clients: login}]
