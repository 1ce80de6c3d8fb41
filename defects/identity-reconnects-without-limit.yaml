title: Identity opens a database connection for every waiting request, without a limit or a backoff
patches:
  - file: platform/identity/zitadel_standin/database.py
    old: "asyncio.Semaphore(settings.pool_size)"
    new: "asyncio.Semaphore(10_000)"
  - file: platform/identity/zitadel_standin/database.py
    old: "REDIAL_AFTER = 0.1"
    new: "REDIAL_AFTER = 0.0"
  - file: platform/identity/zitadel_standin/database.py
    old: '            raise Unavailable(f"the database refused a connection: {one_line(error)}") from None'
    new: "            return await self._dial()"
experiment: postgresql-primary-kill
load: 50%
breaks: logins-recover-with-postgresql
because: unavailable for
