"""A user who logs in, views the profile a few times, and returns later in a new browser."""

from __future__ import annotations

from identity_user import IdentityUser
from locust import task


class LoginUser(IdentityUser):
    """A user of the mix `logins`."""

    @task
    def log_in(self) -> None:
        """Log in on a new connection, then request userinfo several times with pauses."""
        if self.enter():
            self.stay()
        self._think(self.environment.parsed_options.think_s)
