"""Our client of Login v2's forms against the real programs, and beside a real browser."""

import asyncio
import json
import re
from pathlib import Path
from urllib.parse import parse_qsl, unquote, urlsplit

import pytest

from chaosblink.products.identity import login_forms, login_v2, trial
from chaosblink.products.identity.login import Authorization, LoginFailed, Person, WrongPassword
from chaosblink.products.identity.route import OpenIdRoute
from suites.videoapp.browser import Browser, visible_folder
from tests.support.browser import needs_browser
from tests.support.servers.real_login_v2 import needs_login_v2, running

pytestmark = [pytest.mark.long, needs_login_v2]
USER = "user-0@shop.test"
SAME_HEADERS = ("next-action", "next-url", "rsc", "content-type", "origin")
SUBMIT = """async (name, value) => {
    const field = document.querySelector(`input[name=${name}]:not([type=hidden])`);
    if (!field) return false;
    field.focus();
    field.select();
    document.execCommand("delete");
    document.execCommand("insertText", false, value);
    await new Promise(done => setTimeout(done, 200));
    const button = document.querySelector("[data-testid=submit-button]");
    if (button.disabled || field.value != value) return false;
    button.click();
    return true;
}"""
"""Types into a form and submits it. It returns false until the page's scripts have taken the form over."""


@pytest.fixture(scope="module")
def zitadel():
    with running() as servers:
        yield servers


@pytest.fixture
def check(zitadel, tmp_path):
    def checked(without="", **changes):
        account = {key: value for key, value in zitadel.account.items() if key != without}
        (tmp_path / "account").write_text(json.dumps(account | {"username": USER} | changes))
        return trial.try_all_logins(
            OpenIdRoute("127.0.0.1", zitadel.port, "", zitadel.issuer, str(tmp_path / "account"))
        )

    return checked


def person_at(zitadel):
    return Person(USER, *map(zitadel.account.get, ("password", "login_client_token", "client_id")))


async def log_in_with_chromium(zitadel):
    person = person_at(zitadel)
    with visible_folder() as folder:
        async with Browser(Path(folder), "127.0.0.1") as browser:
            await browser.open(zitadel.issuer + Authorization(person).request().target)
            for name, value in ("loginName", person.login_name), ("password", person.password):
                await browser.until(f"({SUBMIT})('{name}', {json.dumps(value)})")
            await browser.until("location.host != '" + urlsplit(zitadel.issuer).netloc + "'")


def comparable(requests):
    """Return the requests without files, prefetched links, and what differs between any two logins."""
    found = []
    for method, target, headers, body in requests:
        url = urlsplit(re.sub(r"V2_\d+", "V2_1", target))
        if "." not in url.path and "next-router-prefetch" not in headers:
            query = {name: value if name != "_rsc" else "" for name, value in parse_qsl(url.query)}
            route = re.findall(r'\["([^"]*)"', unquote(headers.get("next-router-state-tree", "")))
            cookies = sorted(re.findall(r"(?:^|; )([^=]+)=", headers.get("cookie", "")))
            argument = json.loads(re.sub(r"V2_\d+", "V2_1", body) or "null")
            found.append((method, url.path, query, [*map(headers.get, SAME_HEADERS)], route, cookies, argument))
    return found


@needs_browser
def test_our_client_makes_the_same_requests_as_chromium(zitadel, check):
    assert check(login="forms") == ([], {"through": login_v2.VIA_FORMS})
    zitadel.proxy.seen.clear()
    check(login="forms")
    ours = zitadel.proxy.seen.copy()
    zitadel.proxy.seen.clear()
    asyncio.run(log_in_with_chromium(zitadel))
    assert [method for method, *_ in ours] == ["GET", "GET", "GET", "POST", "GET", "POST"]  # the third is a script
    assert comparable(ours) == comparable(zitadel.proxy.seen)


@pytest.mark.parametrize("account", [{}, {"without": "login_client_token", "login": "forms"}])
def test_sessions_are_ended_and_a_wrong_password_is_named_after_one_login(zitadel, check, account):
    kinds = "session.added", "session.terminated", "user.human.password.check.failed"
    before = [*map(zitadel.count_events, kinds)]
    assert check(**account) == ([], {"through": login_v2.VIA_FORMS})
    [line], _ = check(**account, password="wrong")
    assert 'password:refused "Could not create session for user"; correct username and password' in line
    assert [zitadel.count_events(kind) - count for kind, count in zip(kinds, before, strict=True)] == [2, 2, 2]


@pytest.mark.parametrize("requests_before", range(1, 6))
def test_a_login_fails_wherever_it_loses_the_database_and_blames_no_password(zitadel, requests_before):
    steps = login_forms.login(person_at(zitadel))
    request = next(steps)
    while requests_before:
        requests_before -= request.step != "script"
        request = steps.send(zitadel.send(request))
    with zitadel.without_database(), pytest.raises(LoginFailed) as failure:  # noqa: PT012 - any later step may fail
        while True:
            request = steps.send(zitadel.send(request))
    assert not isinstance(failure.value, WrongPassword)
    assert re.fullmatch(r"(page|name|password):(500|no-form|refused)", str(failure.value))
