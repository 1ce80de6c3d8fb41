title: Identity stays slow for good once its database has been away
# Only the fault may set this off. Connections also end when they are old, and are refused while the platform starts.
patches:
  - file: platform/identity/zitadel_standin/database.py
    old: "        self._born[connection] = time.monotonic()\n"
    new: "        self._born[connection] = time.monotonic()\n        self.has_served = True\n"
  - file: platform/identity/zitadel_standin/database.py
    old: "            self._away = True\n"
    new: "            self._away = True\n            self.delay = 0.2 if hasattr(self, 'has_served') else 0\n"
  - file: platform/identity/zitadel_standin/database.py
    old: "        try:\n            async with asyncio.timeout("
    new: "        await asyncio.sleep(getattr(self, 'delay', 0))\n        try:\n            async with asyncio.timeout("
  - file: platform/identity/zitadel_standin/database.py
    old: "            else:\n                metrics.CONNECTIONS_LOST.inc()\n"
    new: "            else:\n                self.delay = 0.2\n"
  # The edge holds new connections during a quick failover, so a node may only lose the ones that it is using.
  - file: platform/identity/zitadel_standin/database.py
    old: "        if not usable:\n"
    new: "        if not usable:\n            self.delay = 0.2\n"
experiment: postgresql-primary-kill
breaks: normal-service
finds: [{what: stayed_slow, clients: login}]
