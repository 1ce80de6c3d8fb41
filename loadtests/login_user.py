"""A user who logs in, views the profile a few times, and returns later in a new browser."""

from __future__ import annotations

from identity_user import IdentityUser
from locust import task

from chaosblink.products.identity.login import userinfo


class LoginUser(IdentityUser):
    """A user of the mix `logins`."""

    @task
    def log_in(self) -> None:
        """Log in on a new connection, then request userinfo several times with pauses."""
        self._new_browser()
        options = self.environment.parsed_options
        tokens = self._login()
        if tokens is not None:
            for _ in range(options.userinfo_calls):
                self._think(options.think_s)
                with self._send(userinfo(tokens)):
                    pass  # its status is the verdict
        self._think(options.think_s)
