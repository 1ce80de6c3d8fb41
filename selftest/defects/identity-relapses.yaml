title: Identity fails again 8 s after it has recovered, in an experiment's last round
patches:
  - file: platform/identity/zitadel_standin/database.py
    old: "        self._born[connection] = time.monotonic()\n"
    new: |2
              self._born[connection] = time.monotonic()
              if hasattr(self, "was_cut_off") and not hasattr(self, "relapse_at"):
                  self.relapse_at = time.monotonic() + 8
  - file: platform/identity/zitadel_standin/database.py
    old: "        try:\n            async with asyncio.timeout("
    new: |2-
              if 0 < time.monotonic() - getattr(self, "relapse_at", float("inf")) < 10:
                  raise Unavailable("the relapse")
              try:
                  async with asyncio.timeout(
  # Only the fault breaks a connection that has worked.
  - file: platform/identity/zitadel_standin/database.py
    old: "            else:\n                metrics.CONNECTIONS_LOST.inc()\n"
    new: "            else:\n                self.was_cut_off = True\n"
  - file: platform/identity/zitadel_standin/database.py
    old: "        if not usable:\n"
    new: "        if not usable:\n            self.was_cut_off = True\n"
experiment: postgresql-switchover
last_watch: true
breaks: postgresql-switchover-writes-back
finds: [{clients: login|Locust}]
