"""ZITADEL's set-up: its messages fit ZITADEL's own SDK, its users can log in, and Vault's set-up gives it its role.

The stand-in serves users, roles and logins; a fake serves what the stand-in lacks.
"""

from __future__ import annotations

import functools
import hmac
import runpy
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import httpx
import pytest
from standin_servers import Platform

from blinkchamber.chart import secret_files
from blinkchamber.clients.credentials import CLIENT_SECRET_PATH
from blinkchamber.clients.zitadel_api import timestamp_in_days
from blinkchamber.clients.zitadel_setup import BlinkChamberSetup, SetupRequest
from blinkchamber.clients.zitadel_user_setup import setup_for_user_chart
from blinkchamber.conformance.scratch import ScratchVault, scratch_vaults
from blinkchamber.locations import CHART
from chaosblink.instances import PlatformError
from chaosblink.system.environment import server_environment
from suites.identity import sdk
from suites.identity.contract_parties import Issuer

# By path, because `tests` is this folder's name here.
Administration = runpy.run_path(str(Path(__file__).parents[3] / "tests/support/servers/fake_zitadel.py"))[
    "Administration"
]


@pytest.fixture
def vault() -> Iterator[ScratchVault]:
    with scratch_vaults() as scratch:
        server = scratch.make("vault-0").start()
        secrets, files = server.folder / "given", CHART / "files" / "vault"
        secret_files.create(secrets, ["zitadel-password", "redis-password", "vault-clients-password"])
        places = {"SECRETS": secrets, "SETUP_DIR": secrets, "FILES": files, "TLS": server.ca_file.parent}
        variables = server_environment(
            PEERS=f"vault-0={server.address}", **{name: str(path) for name, path in places.items()}
        )
        subprocess.run([files / "setup.sh"], env=variables, check=True, timeout=120)
        yield server


def token_of(vault: ScratchVault, role_id: str, secret_id: str) -> str:
    login = vault.ask("POST", "auth/approle/login", {"role_id": role_id, "secret_id": secret_id})
    return str(login.json()["auth"]["client_token"])


def fields(message: Any, path: str = "") -> set[str]:
    """Return the paths of all fields of a message."""
    if isinstance(message, list):
        return {each for item in message for each in fields(item, path)}
    inner = message.items() if isinstance(message, dict) else ()
    return {path, *(each for name, value in inner for each in fields(value, f"{path}.{name}"))}


@functools.cache
def sdk_procedures() -> str:
    """Return the source of the SDK's services."""
    return "".join(file.read_text() for file in Path(sdk.api.__file__).parent.glob("*.py"))


def assert_known(path: str, kind: str, message: dict[str, Any]) -> None:
    """The SDK has this procedure, and knows every field and every value of an enum."""
    service, procedure = path.rpartition(".")[2].split("/")
    assert f"'{path}'" in sdk_procedures()
    parsed = getattr(sdk, f"{service}{procedure}{kind}").from_dict(message)
    assert fields(message) <= fields(parsed.to_dict()), path


def test_the_suite_logs_in_with_what_the_set_up_has_stored(issuer: Issuer, vault: ScratchVault) -> None:
    given = {path.name: path.read_text(errors="replace") for path in (vault.folder / "given").iterdir()}
    generated = {name: getattr(issuer, name) for name in ("client_id", "api_client_id", "api_secret", "token")}
    zitadel = Administration(generated, passed=("CreateUser", "CreateAdministrator", "AddHumanUser"))
    # The stand-in has 20 users already, so the last one is new and has the set-up's password.
    order = SetupRequest("", "", 22, issuer.token, given["user-password"], given["vault-clients-password"], within_s=10)
    with httpx.Client(base_url=issuer.url, transport=zitadel) as client, vault.client() as secrets:
        assert BlinkChamberSetup(order, client, secrets).run() == BlinkChamberSetup(order, client, secrets).run()
    assert zitadel.count("AddPersonalAccessToken") == 1

    suite = token_of(vault, given["chaos-role-id"], given["chaos-secret-id"])
    assert generated.items() <= vault.ask("GET", CLIENT_SECRET_PATH, token=suite).json()["data"]["data"].items()
    own = token_of(vault, "clients", order.vault_password)
    assert vault.ask("GET", "secret/data/zitadel/masterkey", token=own).status_code == 403

    for path, body in zitadel.calls:
        assert_known(path, "Request", body)
        assert_known(path, "Response", zitadel.answers().get(path.rpartition("/")[2], {}))


def test_another_chart_gets_test_users_also_at_a_second_attempt(issuer: Issuer, platform: Platform) -> None:
    masterkey = Path(platform.nodes[0].environment["MASTERKEY_FILE"]).read_bytes()
    token, names = hmac.digest(masterkey, b"administrator", "sha256").hex(), ["a@shop.test", "b@shop.test"]
    with httpx.Client(base_url=issuer.url, trust_env=False) as client:
        first, second = (
            setup_for_user_chart(client, token, 10).run(names, "Password-1", timestamp_in_days(7)) for _ in range(2)
        )
        assert first == second
        assert (first["client_id"], first["username"]) == (issuer.client_id, "a@shop.test\nb@shop.test")
        with pytest.raises(PlatformError, match=r"a test user logs in: .*password:400"):
            setup_for_user_chart(client, token, 0).run(names, "Another-password-1", timestamp_in_days(7))
