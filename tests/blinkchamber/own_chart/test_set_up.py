"""The guesses, their corrections, the search for ZITADEL's administrator, and the consent of `set-up`."""

import json

import pytest
import yaml
from click.testing import CliRunner

from blinkchamber.own_chart import zitadel as own_chart_zitadel
from blinkchamber.own_chart.set_up import ServerSetUp, _parse_and_check, read_corrections
from chaosblink.cli import main
from chaosblink.instances import PlatformError
from chaosblink.platforms.kubernetes import api
from chaosblink.system.text_files import FileError
from tests.support.described.shop import box
from tests.support.kubernetes import local_pods

ZITADEL = {"app.kubernetes.io/name": "zitadel", "app.kubernetes.io/component": "start"}
KEY = {"type": "serviceaccount", "keyId": "1", "key": "private", "userId": "2"}


@pytest.fixture
def shop():
    with local_pods.serving() as made:
        made.pod("cache", "127.0.0.1", {"app": "cache"}, box("redis", 6379, env={"REDIS_PASSWORD": ("cache", "word")}))
        made.secret("cache", {"word": "a"})
        yield made


@pytest.fixture
def zitadel(shop):
    shop.pod("id", "127.0.0.1", ZITADEL, box("zitadel", 8080, env={"ZITADEL_EXTERNALDOMAIN": "id.shop.test"}))
    shop.service("id", ZITADEL, 8080)
    shop.secret("login-client", {"pat": "of the login page"})
    shop.secret("github", {"pat": "of another service", "account.json": json.dumps({"type": "service_account"})})


def set_up(shop, corrections):
    return ServerSetUp(shop.api, "shop", corrections, lambda _: None, own_cluster=True)


def test_corrections_win_key_by_key(shop, tmp_path):
    (file := tmp_path / "mine.yaml").write_text("{redis: {back_within: 15}, rates: {logins: 0.5}}")
    guessed = {"namespace": "shop", "selector": "app=cache", "secret": "cache", "keys": {"password": "word"}}
    assert set_up(shop, read_corrections(file)).create_accounts_and_describe() == {
        "redis": guessed | {"back_within": "15"},
        "rates": {"logins": "0.5"},
    }


def test_the_masters_name_is_read_and_no_password_is_demanded(shop):
    shop.add("configmaps", "files", data={"sentinel.conf": "port 26379\nsentinel monitor baskets cache 6379 2"})
    files = {"name": "files", "configMap": {"name": "files"}}
    shop.pod("watcher", "127.0.0.1", {"app": "watcher"}, box("sentinel", 26379), [files])
    shop.pod("cache", "127.0.0.1", {"app": "cache"}, box("redis", 6379))
    content = set_up(shop, {}).create_accounts_and_describe()
    assert (content["sentinel"]["master"], "secret" in content["redis"]) == ("baskets", False)


def test_a_vault_that_is_left_out_of_the_test_is_still_opened(shop):
    shop.pod("vault-0", "", {"app": "vault"}, box("vault", 8200))
    (servers := set_up(shop, {"vault": None})).advance()
    assert servers.why_not_open == "no server runs"


def test_an_installation_without_a_vault_waits_for_none(shop):
    (servers := set_up(shop, {})).advance()
    assert (servers.why_not_open, servers.vault_is_open) == ("", False)


def test_another_secret_drops_the_guessed_keys(shop):
    shop.secret("mine", {"password": "b"})
    assert "keys" not in set_up(shop, {"redis": {"secret": "mine"}}).create_accounts_and_describe()["redis"]


@pytest.mark.usefixtures("zitadel")
def test_null_leaves_an_entry_out(shop):
    assert list(set_up(shop, {"identity": None}).create_accounts_and_describe()) == ["redis"]
    with pytest.raises(PlatformError, match="no servers to test were found in the namespace shop"):
        set_up(shop, {"identity": None, "redis": None}).create_accounts_and_describe()


@pytest.mark.parametrize(
    ("text", "said"), [("[a]", "it takes entries"), ("valt: {}", "vault"), ("redis: 1", "mapping")]
)
def test_a_file_without_entries_is_refused(tmp_path, text, said):
    (file := tmp_path / "mine.yaml").write_text(text)
    with pytest.raises(FileError, match=said):
        read_corrections(file)


@pytest.mark.usefixtures("zitadel")
def test_a_wrong_correction_creates_nothing(shop):
    shop.secret("iam-admin-pat", {"pat": "a"})
    with pytest.raises(FileError, match="back_within"):
        set_up(shop, {"redis": {"back_within": "soon"}}).create_accounts_and_describe()
    assert shop.written == []


@pytest.mark.usefixtures("zitadel")
def test_other_tokens_are_not_taken_for_the_administrators(shop):
    with pytest.raises(PlatformError, match=r"set zitadel\.configmapConfig\.FirstInstance\.Org\.Machine"):
        set_up(shop, {}).create_accounts_and_describe()


@pytest.mark.usefixtures("zitadel")
@pytest.mark.parametrize(("name", "held"), [("iam-admin-pat", {"pat": "a"}), ("robot", {"r.json": json.dumps(KEY)})])
def test_nothing_is_created_without_consent(shop, monkeypatch, name, held):
    shop.secret(name, held)
    monkeypatch.setattr(api, "connect", lambda _: shop.api)
    monkeypatch.setattr(own_chart_zitadel, "set_up", lambda *_: pytest.fail("users were created"))
    result = CliRunner().invoke(main, ["set-up", "--context", "mine", "--namespace", "shop"])
    assert (result.exit_code, result.stdout, shop.written) == (2, "", [])
    assert f"as the administrator in the Secret {name}: 10 test users" in result.stderr
    assert "--yes" in result.stderr


@pytest.mark.usefixtures("zitadel")
def test_the_users_own_account_is_left_alone(shop, monkeypatch):
    shop.secret("chaosblink-identity", dict.fromkeys(("username", "password", "client_id"), "a"))
    monkeypatch.setattr(api, "connect", lambda _: shop.api)
    result = CliRunner().invoke(main, ["set-up", "--context", "mine", "--namespace", "shop"])
    assert yaml.safe_load(result.stdout)["identity"]["secret"] == "chaosblink-identity"
    assert shop.written == []


@pytest.mark.parametrize(
    ("settings", "cost"),
    [
        (["BCRYPT_COST=4"], "4"),
        (["ZITADEL_SYSTEMDEFAULTS_PASSWORDHASHER_HASHER_COST=11", "PasswordHasher: {Hasher: {Cost: 10}}"], "11"),
        (["SystemDefaults:\n  PasswordHasher:\n    Hasher:\n      Cost: 10\n"], "10"),
        (["SystemDefaults:\n  SecretHasher:\n    Hasher:\n      Cost: 4\n"], "14"),
    ],
)
def test_the_cost_of_the_password_hash_is_read_from_the_pod(settings, cost):
    assert own_chart_zitadel.bcrypt_cost(settings) == cost
    entry = {"namespace": "a", "selector": "app=a", "service": "a:80", "secret": "a", "issuer": "https://id.test"}
    assert _parse_and_check({"identity": entry | {"bcrypt_cost": own_chart_zitadel.bcrypt_cost(settings)}})
