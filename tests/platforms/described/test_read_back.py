"""The user's own application as a store: its keys, its requests, and what a read-back may claim."""

import asyncio
import json
import re
from dataclasses import replace
from types import SimpleNamespace

import pytest

from chaosblink.clients.connections import Attempt
from chaosblink.clients.final_reads import read_all_stores
from chaosblink.clients.https import read_back
from chaosblink.clients.https.http_path import HttpPath
from chaosblink.components.advice import PlaceAdvice
from chaosblink.history import Operation, append_records
from chaosblink.instances import PlatformError
from chaosblink.judgement.checkers import get_checker
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.platforms.file import path_keys, platform_file
from chaosblink.platforms.kubernetes import described_rights, file_objects
from chaosblink.runs import application_check
from chaosblink.system.text_files import FileError
from tests.support.described.guide import ROOT
from tests.support.described.promises import promised
from tests.support.described.read_back import SERVERS, TOKEN, client_of
from tests.support.described.shop_file import SHOP, written
from tests.support.servers.provider import serving

GUIDE = re.findall(r"(?s)```yaml\n(.*?)```", (ROOT / "docs/guides/your-application.md").read_text())[0]


@pytest.fixture
def shop(monkeypatch):
    """An application that keeps orders; `wrong` may answer a read in its place."""
    monkeypatch.setattr(read_back, "LATE_WRITE_GRACE_S", 0.1)
    monkeypatch.setattr(read_back, "RETRY_AFTER_S", 0.01)

    def answer(request, body):
        shop.seen.append((request.command, request.headers, body))
        if request.headers["authorization"] != f"Bearer {TOKEN}":
            return 401, {"message": f"{request.headers['authorization']} is not known"}
        if request.command == "POST":
            shop.orders.add(json.loads(body)["id"])
            return 201, {}
        name = request.path.rpartition("/")[2]
        return shop.wrong(name) or ((200, {"id": name}) if name in shop.orders else (404, {}))

    shop = SimpleNamespace(orders=set(), seen=[], wrong=lambda _: None)
    with serving(answer) as port:
        shop.file = GUIDE.replace("web.shop", f"127.0.0.1:{port}")
        yield shop


def judged(folder, shop, then, patience_s=60):
    """Write three orders, let `then` happen to the second, and return the finding of the guide's promise."""
    spec, path = client_of(folder, shop.file)
    client, attempts = HttpPath(spec, path), [Attempt("", 0, 0, 5) for _ in range(3)]
    for attempt in attempts:
        asyncio.run(client.operate(attempt))
    writes = [Operation(path.path, client.op, each.id, at, at, at + 1, "ok") for at, each in enumerate(attempts)]
    append_records(folder / "history.jsonl", writes)
    then(attempts[1].id)
    reads = read_all_stores(replace(spec, final_read_deadline_s=patience_s))
    recorded = Round("kill", 1, folder, {"paths": {path.path: {}}}, writes, final_reads=reads)
    promise = promised(folder, f"{SHOP}\n{GUIDE.replace('env:SHOP_TOKEN', 'secret:a/b')}")["orders-loses-nothing"]
    return get_checker(promise.checker)(recorded, promise.bound, **promise.arguments)


def test_the_guides_ten_lines_send_json_with_a_secret_and_find_every_write(tmp_path, shop):
    assert len(GUIDE.splitlines()) == 10
    assert judged(tmp_path, shop, lambda _: None).verdict == "pass"
    _, headers, body = shop.seen[0]
    assert (headers["content-type"], json.loads(body)["item"]) == ("application/json", 7)
    assert re.fullmatch(r"cb11cb11(-\w{4}){3}-\w{12}", json.loads(body)["id"])


def test_a_body_keeps_the_users_texts_and_numbers(tmp_path):
    spec, _ = client_of(tmp_path, "paths: {a: {url: 'http://a', body: [no, 01234, '7', 1.5, true, null]}}")
    assert json.loads(spec.services["http-a"].value("body")) == ["no", "01234", "7", 1.5, True, None]


def test_a_write_that_is_gone_is_lost(tmp_path, shop):
    found = judged(tmp_path, shop, shop.orders.remove)
    assert (found.verdict, found.measured) == ("fail", 1)
    assert "1 lost (through orders)" in found.why


@pytest.mark.parametrize("first", [(404, {}), (429, {}), (200, "please wait")])
def test_a_write_that_turns_up_late_is_not_lost(tmp_path, shop, first):
    def delay(name):
        answers = [first]
        shop.wrong = lambda asked: answers.pop() if asked == name and answers else None

    assert judged(tmp_path, shop, delay).verdict == "pass"


@pytest.mark.parametrize(
    ("wrong", "why"),
    [
        (lambda _, __: (404, {}), "does not find a write that was just acknowledged"),
        (lambda asked, _: (200, asked), "finds an id that was never written"),
        (lambda asked, name: (500, {}) if asked == name else None, "status 500 instead of 200"),
    ],
)
def test_a_read_back_that_fails_is_neither_kept_nor_lost(tmp_path, shop, wrong, why):
    def break_reads(name):
        shop.orders.remove(name)
        shop.wrong = lambda asked: wrong(asked, name)

    found = judged(tmp_path, shop, break_reads, patience_s=0.1)
    assert (found.verdict, why in found.why) == ("unknown", True)


def test_a_write_without_its_answer_may_be_stored_unless_it_never_connected(tmp_path):
    client = HttpPath(*client_of(tmp_path, GUIDE))
    outcomes = [client.verdict(TimeoutError(), Attempt("", 0, 0, 0, step=step))[0] for step in ("connect", "answer")]
    assert outcomes == ["fail", "unknown"]


def test_check_tries_the_read_back_and_shows_no_secret(tmp_path, shop):
    def problem(text, token=TOKEN):
        return asyncio.run(application_check._user_request_problem(*client_of(tmp_path, text, token), PlaceAdvice()))

    assert not problem(shop.file)
    assert problem(shop.file.replace("/{id}", "/{id}/typo")).startswith("read_back: it does not find a write")
    assert problem(shop.file, "expired") == 'status 401 instead of 201 "*** is not known"'
    with pytest.raises(PlatformError, match="Authorization: env:SHOP_TOKEN must hold one line"):
        problem(shop.file, "a\r\nHost: b")


def test_headers_go_only_to_their_own_server_and_into_no_record(tmp_path):
    text = GUIDE.replace("env:SHOP_TOKEN", TOKEN)
    spec, path = client_of(tmp_path, text.replace("web.shop/orders/", "other.shop/orders/"))
    assert HttpPath(spec, path)._requests.prepare("read_back", session={}, assigned_values={}).headers == {}
    content = platform_file.read(tmp_path / "shop.yaml").content
    assert TOKEN not in spec.write(tmp_path / "spec.json").read_text() + str(path_keys.without_header_values(content))


def test_in_a_cluster_a_header_comes_from_a_secret_that_the_run_may_read(tmp_path):
    parts = platform_file.read(written(tmp_path, f"{SHOP}\n{GUIDE.replace('env:SHOP_TOKEN', 'secret:web/token')}"))
    assert described_rights._used_objects(parts)["shop"]["secrets"] == ["app", "web"]
    api = SimpleNamespace(secret=lambda *place: {("shop", "web"): {"token": b"abc"}}[place])
    assert file_objects.read_header_secret(api, parts, "here", "secret:web/token") == "abc"
    with pytest.raises(PlatformError, match="here: the Secret web has no key other; its keys are token"):
        file_objects.read_header_secret(api, parts, "here", "secret:shop/web/other")


def test_a_path_may_tolerate_the_loss_of_its_last_writes(tmp_path):
    found = promised(tmp_path, SHOP + "\npaths: {a: {url: 'http://a/{id}', read_back: 'http://a/{id}', may_lose: 2s}}")
    assert (found["a-loss-is-bounded"].bound, "a-loses-nothing" in found) == (2000, False)


@pytest.mark.parametrize(
    ("servers", "keys", "said"),
    [
        (SERVERS, "read_back: 'http://a/{id}'", 'paths.a.url: write "{id}" into it or the body'),
        (SERVERS, "body: '{id}', read_back: 'http://a/all'", 'paths.a.read_back.url: write "{id}"'),
        (SERVERS, "body: '{id}', read_back: {url: 'http://a/{id}', missing: 200}", "must differ"),
        (SERVERS, "read_back: [a]", "it takes a URL or a mapping"),
        (SERVERS, "read_back: 'http://a/{answer.id}'", "may give a lost write's number to another"),
        (SERVERS, "body: '{id}', read_back: 'http://a/{location}'", "must be the whole URL"),
        (SERVERS, "headers: {Key: '{login.token}'}", "paths.a.login: add the request"),
        (SERVERS, "login: {url: 'http://a', body: {password: 'secret:a/b'}}", "a secret in the body comes from env:"),
        (SERVERS, f"account: {{ca.crt: {TOKEN}}}", "a secret in ca.crt comes from env:"),
        (SERVERS, "account: {tls.crt: 'file:a'}", "together with tls.key"),
        (SERVERS, "may_lose: 1s", "it needs a `read_back`"),
        (SERVERS, f"headers: ['Authorization: {TOKEN}']", "paths.a.headers: it takes a mapping"),
        (SERVERS, f'headers: {{Key: "{TOKEN}\\nHost: b"}}', "Key takes one line of text"),
        (SERVERS, f"headers: {{Key:{TOKEN}}}", "a colon and a space follow it"),
        (SERVERS, "headers: {Content-Length: 1}", "leave out Content-Length"),
        (SERVERS, "headers: {Key: 'secret:a/b'}", "outside a cluster, a secret in Key comes from env:"),
        (SHOP + "\n", "headers: {Key: 'env:A'}", "in a cluster, a secret in Key comes from secret:"),
        (SHOP + "\n", "headers: {Key: 'secret:other/a/b'}", "a namespace of the file's servers: shop"),
    ],
)
def test_a_mistake_gets_one_line_without_a_headers_value(tmp_path, servers, keys, said):
    with pytest.raises(FileError, match=re.escape(said)) as raised:
        platform_file.read(written(tmp_path, f"{servers}paths: {{a: {{url: 'http://a', {keys}}}}}"))
    assert TOKEN not in str(raised.value)
