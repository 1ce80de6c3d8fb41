"""ZITADEL's set-up against a fake, with a real OpenBao and the platform's policy."""

from __future__ import annotations

import ssl
from collections.abc import Callable, Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any
from unittest.mock import ANY

import httpx
import pytest

from blinkchamber.clients import zitadel_api, zitadel_setup, zitadel_user_setup
from blinkchamber.clients.credentials import CLIENT_ID_KEYS, CLIENT_SECRET_PATH, ROUTE_FIELD_BY_SECRET_KEY
from blinkchamber.clients.zitadel_setup import BlinkChamberSetup, SetupRequest
from blinkchamber.conformance.scratch import ScratchVault, scratch_vaults
from blinkchamber.locations import CHART
from chaosblink.instances import PlatformError
from chaosblink.waiting import until
from tests.support.servers.fake_identity import CLIENT, Fake, serving
from tests.support.servers.fake_zitadel import Administration
from tests.support.servers.loopback import HERE

ORDER = SetupRequest(HERE, "", 3, "secret-of-admin", "secret-of-users", "secret-of-vault", within_s=10)
GENERATED = {"client_id": CLIENT, "api_client_id": "2", "api_secret": "secret-of-api", "token": "secret-of-login"}
WANTED = GENERATED | {"login_client_id": "chaosblink", "token_expires": ANY}
Run = Callable[..., dict[str, str]]


@pytest.fixture(scope="module")
def vault() -> Iterator[ScratchVault]:
    with scratch_vaults() as scratch:
        server = scratch.make("vault-0").start_without_tls("root")
        until(lambda: server.ask("POST", CLIENT_SECRET_PATH, {"data": {}}).is_success, 20, "kv accepts writes")
        for path, body in {
            "sys/policies/acl/clients": {"policy": (CHART / "files/vault/policy-clients.hcl").read_text()},
            "sys/auth/approle": {"type": "approle"},
            "auth/approle/role/clients": {"token_policies": "clients"},
            "auth/approle/role/clients/role-id": {"role_id": "clients"},
            "auth/approle/role/clients/custom-secret-id": {"secret_id": ORDER.vault_password},
        }.items():
            server.ask("POST", path, dict(body)).raise_for_status()
        yield server


@pytest.fixture
def fake(certificate: Path) -> Iterator[Fake]:
    with serving(certificate) as served:
        yield served


@pytest.fixture
def zitadel(certificate: Path) -> Administration:
    return Administration(dict(GENERATED), verify=ssl.create_default_context(cafile=certificate))


@pytest.fixture
def run(vault: ScratchVault, fake: Fake, zitadel: Administration, monkeypatch: pytest.MonkeyPatch) -> Iterator[Run]:
    """Yield a function that sets ZITADEL up. Vault starts with the stand-in's values, as after an installation."""
    monkeypatch.setattr(zitadel_setup, "STORED_SECRETS_GRACE_S", 0)
    monkeypatch.setattr(zitadel_api, "RETRY_EVERY_S", 0.01)
    monkeypatch.setattr(zitadel_setup, "RETRY_EVERY_S", 0.01)
    vault.ask("POST", CLIENT_SECRET_PATH, {"data": {"token": "of the stand-in", "client_id": "1"}}).raise_for_status()
    place: dict[str, Any] = {"base_url": f"https://{HERE}:{fake.port}", "headers": {"host": "platform.test"}}
    with httpx.Client(transport=zitadel, trust_env=False, **place) as client, vault.client("") as secrets:
        yield lambda **changed: BlinkChamberSetup(replace(ORDER, **changed), client, secrets).run()


def held(vault: ScratchVault) -> dict[str, Any]:
    return dict(vault.ask("GET", CLIENT_SECRET_PATH).json()["data"])


def test_vault_gets_everything_that_the_suite_reads(run: Run, vault: ScratchVault, fake: Fake) -> None:
    assert run() == held(vault)["data"] == WANTED
    assert set(WANTED) == {*CLIENT_ID_KEYS, *ROUTE_FIELD_BY_SECRET_KEY, zitadel_setup.TOKEN_EXPIRY_KEY}
    assert (fake.seen["userinfo"], fake.seen["introspect"]) == (1, 1)


def test_a_second_run_adds_only_missing_users(run: Run, vault: ScratchVault, zitadel: Administration) -> None:
    run()
    before, objects = held(vault), set(zitadel.objects)
    assert run(users=4) == WANTED
    assert held(vault) == before
    assert zitadel.objects - objects == {("AddHumanUser", "user-3@blinkchamber.test")}
    assert (zitadel.count("AddPersonalAccessToken"), zitadel.count("GenerateClientSecret")) == (1, 1)


def test_the_token_expires_and_is_replaced_in_time(run: Run, vault: ScratchVault, zitadel: Administration) -> None:
    first = run()
    [asked] = [body["expirationDate"] for path, body in zitadel.calls if path.endswith("/AddPersonalAccessToken")]
    assert zitadel_api.timestamp_in_days(89) < asked == first["token_expires"] <= zitadel_api.timestamp_in_days(90)
    vault.ask(
        "POST", CLIENT_SECRET_PATH, {"data": first | {"token_expires": zitadel_api.timestamp_in_days(29)}}
    ).raise_for_status()
    zitadel.generated["token"] = "next"
    assert run()["token"] == held(vault)["data"]["token"] == "next"


def test_an_earlier_releases_endless_token_is_removed(run: Run, zitadel: Administration) -> None:
    dates = {"old": "9999-12-31T23:59:59Z", "new": zitadel_api.timestamp_in_days(90)}
    zitadel.tokens = [{"id": name, "expirationDate": date} for name, date in dates.items()]
    run()
    assert [body["tokenId"] for path, body in zitadel.calls if path.endswith("/RemovePersonalAccessToken")] == ["old"]


def test_secrets_that_no_longer_work_are_replaced(
    run: Run, vault: ScratchVault, zitadel: Administration, fake: Fake
) -> None:
    run()
    fake.active, zitadel.generated["token"] = False, "next"
    with pytest.raises(PlatformError, match=r"a test user logs in: .*introspection:inactive"):
        run(within_s=0)
    assert held(vault)["data"]["token"] == "next"


def test_an_outage_and_a_lagging_list_are_waited_for(run: Run, zitadel: Administration) -> None:
    zitadel.refusals = {
        "ListOrganizations": [httpx.Response(503, text="<html>"), httpx.Response(404, text="unable to set instance")],
        "ListApplications": [httpx.Response(200, json={})],
    }
    assert run() == WANTED
    assert zitadel.count("AddPersonalAccessToken") == 1


@pytest.mark.parametrize(
    ("procedure", "status", "code"),
    [("ListOrganizations", 401, "unauthenticated"), ("CreateApplication", 400, "failed_precondition")],
)
def test_a_refusal_is_one_line_without_secrets_and_leaves_vault_alone(
    run: Run, vault: ScratchVault, zitadel: Administration, procedure: str, status: int, code: str
) -> None:
    before = held(vault)
    zitadel.refusals[procedure] = [httpx.Response(status, json={"code": code, "message": "no\nway"})]
    with pytest.raises(PlatformError, match=f"{procedure}: {status} .*{code}") as raised:
        run(within_s=0)
    assert "\n" not in str(raised.value)
    assert "secret-of" not in f"{raised.value} {ORDER}"
    assert held(vault) == before


def test_nothing_is_created_while_vault_refuses(run: Run, zitadel: Administration) -> None:
    with pytest.raises(PlatformError, match="Vault's role `clients`"):
        run(vault_password="wrong", within_s=0)
    assert zitadel.calls == []


def test_an_early_zitadel_gets_its_application_through_the_first_api(
    fake: Fake, zitadel: Administration, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Chart 9.0 installs ZITADEL 4.0, which lacks three services of the second API."""
    projects, usual = "/management/v1/projects", zitadel.handle_request
    first_api = {
        "/admin/v1/members": httpx.Response(200, json={}),
        projects: httpx.Response(409, json={"code": 6, "message": "Project already exists"}),
        f"{projects}/_search": httpx.Response(200, json={"result": [{"id": "7"}]}),
        f"{projects}/7/apps/oidc": httpx.Response(200, json={}),
        f"{projects}/7/apps/_search": httpx.Response(200, json={"result": [{"oidcConfig": {"clientId": CLIENT}}]}),
    }

    def answer(request: httpx.Request) -> httpx.Response:
        if request.url.path.startswith(("/zitadel.application.", "/zitadel.project.", "/zitadel.internal_permission.")):
            return httpx.Response(404, json={"code": 5, "message": "Not Found"})
        return first_api.pop(request.url.path, None) or usual(request)

    monkeypatch.setattr(zitadel, "handle_request", answer)
    place: dict[str, Any] = {"base_url": f"https://{HERE}:{fake.port}", "headers": {"host": "platform.test"}}
    with httpx.Client(transport=zitadel, trust_env=False, **place) as client:
        setup = zitadel_user_setup.setup_for_user_chart(client, ORDER.admin_token, 0)
        account = setup.run(["user-0@blinkchamber.test"], ORDER.user_password, zitadel_api.timestamp_in_days(7))
    assert (account["client_id"], first_api, fake.seen["userinfo"]) == (CLIENT, {}, 1)
