title: Identity stays slow for good once it has lost a database connection
patches:
  - file: platform/identity/zitadel_standin/database.py
    old: "    async def _discard(self, connection: Connection) -> None:\n"
    new: "    async def _discard(self, connection: Connection) -> None:\n        self.delay = 0.2\n"
  - file: platform/identity/zitadel_standin/database.py
    old: "        try:\n            async with asyncio.timeout("
    new: "        await asyncio.sleep(getattr(self, 'delay', 0))\n        try:\n            async with asyncio.timeout("
experiment: postgresql-primary-kill
breaks: normal-service
because: login stayed slow
