"""The clients take ZITADEL's ids from Vault, and do not mistake its outages for refusals."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from blinkchamber.clients import credentials, routes
from blinkchamber.rounds import forms_watch
from chaosblink.clients.connections import Attempt
from chaosblink.clients.spec import Spec, read_secret_file
from chaosblink.clients.workload import login_path
from chaosblink.history import read_operations
from chaosblink.products.identity.login_path import LoginPath
from chaosblink.products.identity.route import LoginRoute
from chaosblink.products.identity.sessions import ZitadelSessions
from chaosblink.recording.files import FORM_LOGINS
from tests.support.servers.fake_identity import Fake, serving
from tests.support.servers.loopback import HERE

HELD = {"client_id": "1", "api_client_id": "2", "login_client_id": "3", "token": "t", "api_secret": "s"}


@pytest.fixture
def fake(certificate: Path) -> Iterator[Fake]:
    with serving(certificate) as served:
        yield served


@pytest.mark.parametrize(
    ("statuses", "valid", "revoked"),
    [
        ({"userinfo": 401}, "fail", "ok"),
        ({"userinfo": 401, "ready": 412}, "unknown", "unknown"),
        ({"userinfo": 404, "introspect": 404}, "unknown", "unknown"),
    ],
)
def test_a_rejection_counts_only_if_identity_is_ready(
    fake: Fake, certificate: Path, password_file: Path, statuses: dict[str, int], valid: str, revoked: str
) -> None:
    files = map(str, (certificate, password_file, password_file))
    sessions = ZitadelSessions(LoginRoute(HERE, fake.port, *files, host="platform.test"))
    sessions.begin()
    fake.status_of, fake.active, fake.body = statuses | {"token": 400}, False, {"message": "unable to set instance"}
    outcomes = {each.id: each.outcome for each in sessions.use_after_fault()}
    for step in ("userinfo", "introspection"):
        assert (outcomes[f"a session, {step}"], outcomes[f"a revoked login, {step}"]) == (valid, revoked)


@pytest.fixture
def target(fake: Fake, certificate: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> SimpleNamespace:
    monkeypatch.setattr(credentials, "HOST", "platform.test")
    fake.status_of, fake.body = {"read": 200}, {"data": {"data": HELD}}
    return SimpleNamespace(
        kind="local",
        state=tmp_path,
        ca_file=certificate,
        settings={"zitadel": {"generatedIds": True}, "vault": {"setup": {"enabled": True}}},
        endpoint=lambda _: (HERE, fake.port),
        instances=lambda _: [SimpleNamespace(address=HERE)],
        secret=str,
        secret_file=Path,
    )


def test_ids_and_secrets_are_read_from_vault_once(fake: Fake, target: SimpleNamespace) -> None:
    route = credentials.route_with_client_ids(target)
    assert (route.client_id, route.api_client_id, route.login_client_id) == ("1", "2", "3")
    assert (read_secret_file(route.login_client_token_file), read_secret_file(route.api_secret_file)) == ("t", "s")
    assert Path(route.api_secret_file).stat().st_mode & 0o777 == 0o600
    fake.status_of["approle"] = 503
    assert credentials.route_with_client_ids(target) == route


def test_the_clients_get_the_seeded_users_and_their_mail_from_the_services(target: Any) -> None:
    target.settings["zitadel"]["env"] = {"SEED_USERS": 7, "BCRYPT_COST": 12}
    spec = Spec("run", "", [], [], services=routes.services_of_users(target))
    assert (LoginRoute.of(spec).users, LoginRoute.of(spec).client_id) == (7, "1")
    assert LoginRoute.of(spec) == routes.login_route(target)
    assert routes.MailRoute.of(spec) == routes.mail_route(target)


def test_zitadel_itself_never_has_the_fixed_ids(target: SimpleNamespace) -> None:
    target.settings["zitadel"] = {"enabled": False, "generatedIds": False}
    assert credentials.route_with_client_ids(target).client_id == "1"


@pytest.mark.parametrize("api_logins", [False, True])
def test_logins_use_the_forms_of_login_v2_unless_the_api_is_chosen(target: SimpleNamespace, api_logins: bool) -> None:
    target.settings["zitadel"] |= {"login": "folder", "apiLogins": api_logins}
    assert (credentials.route_with_client_ids(target).way == "forms") != api_logins


def test_a_vault_from_an_earlier_release_leaves_the_fixed_ids(fake: Fake, target: SimpleNamespace) -> None:
    fake.status_of["read"] = 403
    route = credentials.route_with_client_ids(target)
    assert (route.client_id, route.login_client_token_file) == ("blinkchamber-login", "login-client-token")


def test_a_vault_that_is_down_is_reported_and_asked_again(
    fake: Fake, target: SimpleNamespace, caplog: pytest.LogCaptureFixture
) -> None:
    fake.status_of["approle"] = 503
    assert credentials.route_with_client_ids(target).client_id == "blinkchamber-login"
    assert "cannot be read from Vault" in caplog.text
    del fake.status_of["approle"]
    assert credentials.route_with_client_ids(target).client_id == "1"


def test_the_prober_takes_the_session_api_while_the_forms_are_recorded_apart(
    fake: Fake, certificate: Path, password_file: Path, tmp_path: Path
) -> None:
    files = map(str, (certificate, password_file, password_file))
    route = LoginRoute(HERE, fake.port, *files, host="platform.test", forms=True)
    prober = LoginPath(Spec("run", "", [], []).using(route), login_path())
    asyncio.run(prober.operate(Attempt("1", 0, 0, 5)))
    assert (fake.seen["session"], fake.seen["userinfo"]) == (1, 1)
    fake.status_of = {"authorize": 503}
    with forms_watch.recording_form_logins(route, tmp_path):
        assert len(read_operations(tmp_path / FORM_LOGINS)) == 1
    assert [(op.outcome, op.reason) for op in read_operations(tmp_path / FORM_LOGINS)] == [
        ("fail", "authorize:503")
    ] * 2
