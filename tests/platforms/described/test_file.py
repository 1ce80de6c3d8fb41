"""A platform file: its mistakes, its promises, and the guards that need no real cluster."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner

from chaosblink.cli import main
from chaosblink.instances import PlatformError
from chaosblink.platforms.file import platform_file
from chaosblink.platforms.file.label_selectors import selects
from chaosblink.platforms.kubernetes import file_objects
from chaosblink.platforms.kubernetes.api import api_for_context
from tests.support.described.guide import blocks
from tests.support.described.shop_file import SHOP, written
from tests.support.kubernetes.fake_api import CONTEXT

KINDS = ("postgresql", "pooler", "redis", "sentinel", "vault", "identity")


def test_the_guide_shows_every_kind(tmp_path: Path) -> None:
    assert platform_file.read(written(tmp_path, blocks("yaml"))).keys() == set(KINDS)


@pytest.mark.parametrize(
    ("text", "command", "said"),
    [
        ("", "run", "is not a platform file"),
        ("postgresql:", "run", "is not a platform file"),
        pytest.param("#" * 70_000, "run", "at most 64 KiB", id="large"),
        (SHOP.replace("postgresql", "postgres"), "run", "did you mean postgresql?"),
        (SHOP.replace("secret", "5"), "run", "there is no postgresql.5"),
        (SHOP.replace("secret", '"a\\nb"'), "run", r"there is no postgresql.'a\nb'"),
        (SHOP.replace("shop", "2020-13-45"), "run", "; put text in quotes"),
        (SHOP.replace("7s", "soon"), "run", "as in 30s"),
        (SHOP.replace("app=orders", "''"), "run", "labels of the pods"),
        (SHOP.replace("app=orders", "{app: orders}"), "run", "no list or mapping"),
        (SHOP.replace("app=orders", "a in b"), "run", "as for kubectl"),
        (SHOP.replace("back_within: 7s", "keys: password"), "run", "as in {password: redis-password}"),
        (SHOP.replace("back_within: 7s", "keys: {pasword: a}"), "run", "did you mean postgresql.keys.password?"),
        (SHOP.replace("back_within: 7s", "keys: {password: ../a}"), "run", "OTHER-SECRET/KEY"),
        ("redis: {namespace: shop, selector: a, keys: {password: auth}}", "run", "name the Secret in redis.secret"),
        (SHOP.replace("shop", "../shop"), "run", "a name in lower case"),
        (SHOP, "run node-kill", "node-kill needs a platform that BlinkChaos has deployed"),
        (SHOP, "run vault-leader-kill", "describes no vault"),
        ("redis: {namespace: shop, selector: a=b}", "run", "describes no sentinel"),
        (SHOP, "run postgresql-switchover", "has no postgresql.hand_over"),
        (SHOP.replace("back_within: 7s", "hand_over: say 'a"), "run", "close its quotes"),
        (f"{SHOP}\npaths: {{cart: {{url: 'http://me:secret@web/'}}}}", "run", "a URL without a password"),
        (f"{SHOP}\npaths: {{A-b: {{url: 'http://web/'}}}}", "run", "give it a name of its own"),
        (f"{SHOP}\nlocustfile: absent.py", "run", "absent.py"),
        ("pooler: {namespace: shop, selector: a=b}", "run", "describe that too"),
        (SHOP, "run", f"chaosblink allow --context {CONTEXT} --platform"),
        (SHOP, "allow", "needs --image"),
        (SHOP, "allow --image suite --yes", "no pod in shop has app=orders"),
    ],
)
def test_a_mistake_is_one_line_and_changes_nothing(
    text: str, command: str, said: str, api: Any, tmp_path: Path
) -> None:
    api.objects["/api/v1/namespaces/shop/pods"] = {"items": []}
    file = str(written(tmp_path, text))
    result = CliRunner().invoke(main, [*command.split(), "--context", CONTEXT, "--platform", file])
    assert (result.exit_code, result.output.count("\n")) == (2, 1), result.output
    assert said in result.output
    assert {method for method, _ in api.asked} <= {"GET"}


@pytest.mark.parametrize(
    ("selector", "selected"),
    [
        ("app==orders, role in (primary, read)", True),
        ("app = orders,role!=pooler,patroni,!gone,other notin (a),n>1,n<3,patroni=", True),
        ("role notin (primary)", False),
        ("!patroni", False),
        ("index", False),
        ("n>2", False),
        ("app!=orders", False),
    ],
)
def test_selectors_are_those_of_kubectl(selector: str, selected: bool, tmp_path: Path) -> None:
    read = platform_file.read(written(tmp_path, SHOP.replace("app=orders", f"'{selector}'")))["postgresql"].selector
    assert selects(read, {"app": "orders", "role": "primary", "patroni": "", "n": "2"}) == selected


@pytest.mark.parametrize(
    ("more", "keys", "said"),
    [
        ("", ("user", "password", "dbname"), "no username; add `keys: {username: user}` to the entry"),
        ("", ("username", "password"), "has username, password, but no dbname; add `dbname: NAME` to the entry"),
        ("keys: {password: hunter2}", ("pass",), "keys.password: the Secret app has no such key; its keys are pass"),
        ("keys: {ca.crt: tls/ca.crt}", (), "shop has no Secret tls"),
    ],
)
def test_a_secret_that_lacks_a_value_is_told_with_the_remedy(more: str, keys: Any, said: str, shop: Any) -> None:
    shop.secret("app", *keys)
    part = platform_file.read(written(shop.file.parent, SHOP.replace("back_within: 7s", more)))["postgresql"]
    with pytest.raises(PlatformError, match=re.escape(said)):
        file_objects.read_account(api_for_context(CONTEXT), part)
