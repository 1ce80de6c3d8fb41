"""The canary reports the result of a login, and reuses it for all scrapes within 10 s."""

from __future__ import annotations

from pathlib import Path

import pytest

from blinkchamber.servers import canary
from chaosblink.products.identity.login import LoginFailed
from chaosblink.products.identity.route import LoginRoute


@pytest.mark.parametrize(("error", "succeeded"), [(None, 1), (LoginFailed("token:500"), 0), (TimeoutError(), 0)])
def test_it_says_whether_a_login_succeeds_and_logs_in_once(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, error: Exception | None, succeeded: int
) -> None:
    logins = []

    def login_once(*_: object, **__: object) -> None:
        logins.append(1)
        if error:
            raise error

    monkeypatch.setattr(canary, "login_once", login_once)
    asked = canary.Canary(LoginRoute("127.0.0.1", 443, "", str(tmp_path), str(tmp_path)))
    assert asked.metrics().startswith(f"login_succeeded {succeeded}\nlogin_seconds 0.")
    assert asked.metrics() == asked.metrics()
    assert len(logins) == 1
