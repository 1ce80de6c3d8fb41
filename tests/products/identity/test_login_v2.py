"""Our client of Login v2's forms, against a fake. test_real_login_v2.py has the real one."""

import json
import re
import ssl
import sys

import pytest

from chaosblink.clients.locust import LOCUSTFILE
from chaosblink.clients.spec import Spec
from chaosblink.history import read_requests
from chaosblink.products.identity import login_v2, openid, trial
from chaosblink.products.identity.login_path import login_once
from chaosblink.products.identity.logins import IdentityLogins
from chaosblink.products.identity.route import LoginRoute, OpenIdRoute
from chaosblink.system.child_process import ChildProcess
from chaosblink.waiting import until
from tests.support.servers.fake_login_v2 import HOME, PASSWORD, TEXTS, LoginV2, html, returned, row
from tests.support.servers.provider import serving

ACCOUNT = {"username": "ann", "password": PASSWORD, "client_id": "blinkchamber-login", "redirect_uri": HOME}
FORMS, TOKEN = {"login": "forms"}, {"login_client_token": "pat", "login_client_id": "8"}
WORKS = [], {"through": login_v2.VIA_FORMS}
FIRST_PAGE = ["GET authorize", "GET login", "GET loginname", "GET loginname-1.js"]
ONE_LOGIN = [*FIRST_PAGE, "POST loginname", "GET password", "POST password"]
WITHOUT_DATABASE = row(3, {"required": {"loginName": "Required"}}) + '4:E{"digest":"1"}\n'


@pytest.fixture
def fake(monkeypatch):
    monkeypatch.setattr(login_v2, "_actions_by_script", {})
    monkeypatch.setattr(login_v2, "_logout_by_version", {})
    return LoginV2()


@pytest.fixture
def route(fake, tmp_path):
    with serving(fake) as port:
        yield OpenIdRoute("127.0.0.1", port, "", "https://id.shop.test", str(tmp_path / "account"))


@pytest.fixture
def check(route, tmp_path):
    def checked(**account):
        (tmp_path / "account").write_text(json.dumps(ACCOUNT | account))
        return trial.try_all_logins(route)

    return checked


@pytest.mark.parametrize("hides_names", [False, True])
@pytest.mark.parametrize(("account", "logout"), [(FORMS, "POST logout"), (TOKEN, "DELETE")])
def test_a_login_goes_through_the_forms_and_is_ended(fake, check, route, account, logout, hides_names):
    fake.hides_names = hides_names
    assert check(**account) == WORKS
    assert fake.seen[-1].startswith(logout)
    assert (fake.sessions, openid.OpenIdPath(route).ledger.open_logins()) == ({}, [])


def test_the_session_that_is_held_through_a_fault_tells_the_report_its_way(fake, check, route):
    check(**FORMS)
    logins = IdentityLogins(Spec("run", "", [], []).using(route))
    assert (logins.open_sessions(), len(fake.sessions)) == ("", 2)
    uses, way = logins.use_sessions()
    assert ([use.outcome for use in uses], way) == (["ok"], login_v2.VIA_FORMS)
    assert (logins.end_remaining(), fake.sessions) == ([], {})


def test_only_the_pages_go_to_login_service_which_needs_no_token(fake, check):
    hosts = []

    def login_service(request, body):
        hosts.append((request.path.startswith("/ui/v2/login/"), request.headers["host"]))
        return fake(request, body)

    with serving(login_service) as port:
        assert check(login_service=f"127.0.0.1:{port}") == WORKS
    assert hosts == [(True, "id.shop.test")] * (len(fake.seen) - len(("discovery", "authorize", "token", "userinfo")))


def test_only_one_script_is_read_again_unless_the_version_is_new(fake, check):
    for fake.version, scripts in ("1", 3), ("1", 1), ("2", 3), ("1", 1):
        fake.seen.clear()
        assert check(**FORMS) == WORKS
        assert sum(step.endswith(".js") for step in fake.seen) == scripts
    assert fake.seen[1:] == [*ONE_LOGIN, "POST token", "GET userinfo", "POST logout"]


def test_a_login_fails_if_the_scripts_have_gone_since_they_were_read(fake, check):
    assert check(**FORMS) == WORKS
    fake.answers["GET loginname-1.js"] = 404, ""
    assert "script:404" in check(**FORMS)[0][0]


def test_a_version_with_other_actions_is_named_in_one_line(fake, check):
    fake.actions["password"] = "submitPassword"
    [line], _ = check(**FORMS)
    assert "this version of login v2 has no action sendPassword; set `login: api`" in line
    assert not fake.sessions


@pytest.mark.parametrize(
    ("step", "answer", "said"),
    [
        ("GET login", (500, {"error": "Internal server error"}), "page:500"),
        ("GET login", (200, "<h1>Sorry</h1>"), "page:no-form"),
        ("GET loginname", (200, html(WITHOUT_DATABASE)), "page:no-form"),
        ("GET password", (200, WITHOUT_DATABASE), "page:no-form"),
        ("GET password", (200, row(5, {"loginName": "ann", "loginSettings": {}}) + WITHOUT_DATABASE), "page:no-form"),
        ("GET logout", (200, html(WITHOUT_DATABASE)), "page:no-form"),
        ("GET password-1.js", (200, "<h1>Sorry</h1>"), "script:no-script"),
        ("POST loginname", (200, "<h1>Sorry</h1>"), "name:no-result"),
        ("POST loginname", (404, "", [("x-nextjs-action-not-found", "1")]), "name:unknown-action"),
        ("POST loginname", returned({"error": "User not found in the system"}), "whole login name"),
        ("POST loginname", returned({"redirect": "https://elsewhere.test/password?a=1"}), "another-step"),
        ("POST password", returned({"redirect": "/mfa/set?loginName=ann"}), 'another-step "/mfa/set"'),
        ("POST password", returned({"error": "Unknown error occurred"}), 'password:refused "Unknown error occurred"'),
        ("POST password", returned({"error": TEXTS["couldNotVerifyPassword"]}), "password:refused"),
    ],
)
def test_a_failure_leaves_no_session_and_does_not_hold_up_the_next_login(fake, check, step, answer, said):
    fake.answers[step] = answer
    [line], _ = check(**FORMS)
    assert said in line
    fake.answers.clear()
    assert check(**FORMS) == WORKS
    assert not fake.sessions


@pytest.mark.parametrize(("hides_names", "tries"), [(False, 2), (True, 1)])
def test_a_wrong_password_is_counted_in_any_language(fake, check, tmp_path, hides_names, tries):
    fake.hides_names = hides_names
    [line], _ = check(**FORMS, password="wrong")
    assert 'password:refused "Falsches Passwort."' in line
    assert [len(file.read_text().split()) for file in tmp_path.glob("*.refused-*")] == [tries]
    assert not fake.sessions


def test_a_lost_database_is_no_wrong_password_where_names_are_hidden(fake, check, tmp_path):
    def loses_its_database(_sent, _held):
        fake.answers["GET authorize"] = 500, ""
        return returned({"error": TEXTS["failedToAuthenticateNoLimit"]})

    fake.hides_names, fake._password = True, loses_its_database
    assert "authorize:500" in check(**FORMS)[0][0]
    assert not list(tmp_path.glob("*.refused-*"))


@pytest.mark.parametrize("answer", [returned({"error": "Could not clear session"}), (404, ""), (200, "<h1>Sorry</h1>")])
def test_a_failed_logout_stays_in_the_ledger_until_the_run_ends_it(fake, check, route, monkeypatch, answer):
    monkeypatch.setattr(openid, "CLIENT_CLEANUP_TIMEOUT_S", 0.5)
    fake.answers["POST logout"] = answer
    assert check(**FORMS) == WORKS
    assert len(fake.sessions) == 1
    fake.answers.clear()
    assert (openid.end_remaining(route), fake.sessions) == ([], {})


def test_seeded_users_and_their_locust_submit_the_forms(fake, certificate, tmp_path):
    (tls := ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)).load_cert_chain(certificate)
    (secret := tmp_path / "secret").write_text(PASSWORD)
    log = tmp_path / "logins.jsonl"
    with serving(fake, tls) as port:
        route = LoginRoute("127.0.0.1", port, *map(str, (certificate, secret, secret)), "platform.test", way="forms")
        tokens = login_once(route, within_s=60)
        assert (tokens.via, [tuple(tokens.session.values())]) == (login_v2.VIA_FORMS, [*fake.sessions.items()])
        command = [sys.executable, str(LOCUSTFILE.with_name("alone.py")), "-f", str(LOCUSTFILE), "--headless"]
        command += ["--host", f"https://127.0.0.1:{port}", "--think-s", "60", "--logins", str(log)]
        env = IdentityLogins(Spec("run", "", [], []).using(route)).locust_environment() | {"LOGIN_HOST": route.host}
        with ChildProcess("locust", command, tmp_path / "log", env) as locust:
            until(
                lambda: locust.ended or (log.exists() and re.search("userinfo|false", log.read_text())), 120, "it ends"
            )
    steps = {(each["step"], each["ok"]) for each in read_requests(log)}
    assert steps == {(step, True) for step in ("authorize", "page", "script", "name", "password", "token", "userinfo")}
