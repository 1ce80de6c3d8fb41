"""ZITADEL's session API and login v1, against a mock on loopback. It proves nothing about ZITADEL itself."""

import base64
import json
import re
import sys
from urllib.parse import parse_qsl, urlsplit

import pytest

from chaosblink.clients.locust import LOCUSTFILE
from chaosblink.history import read_requests
from chaosblink.instances import PlatformError
from chaosblink.platforms.file.platform_file import Part
from chaosblink.platforms.kubernetes import file_objects
from chaosblink.platforms.kubernetes.api import api_for_context
from chaosblink.products.identity import login, login_forms, openid_steps, trial
from chaosblink.products.identity.route import OpenIdRoute
from chaosblink.system.child_process import ChildProcess
from chaosblink.waiting import until
from tests.support.kubernetes.fake_api import CONTEXT
from tests.support.servers.provider import serving

HOME = "https://shop.test/back"
ACCOUNT = {"username": "ann", "password": "a&b =c", "client_id": "7", "client_secret": "s:s", "redirect_uri": HOME}
TOKEN = {"login_client_token": "pat", "login_client_id": "8"}
OUT_OF_SCOPE = ["beside=3", "prefix=4; Path=/v", "elsewhere=5; path=/ui/"]
COOKIES = [("set-cookie", each) for each in ("agent=1; Secure; path=/", "csrf=2; Path=/", *OUT_OF_SCOPE)]


def page(heading, field, error=""):
    hidden = '<input type="hidden" name="csrf" value="a&#43;b">'
    problem = f'<p class="lgn-error-message"> {error} </p>' if error else ""
    return f'<h1>{heading}</h1><form action="//elsewhere.test/form">{hidden}<input name="{field}">{problem}</form>'


class Zitadel:
    def __init__(self):
        self.forms, self.after_password, self.refusals = False, "skip", {}
        self.sessions, self.seen, self.state = 0, [], ""

    def __call__(self, request, body):
        url, form = urlsplit(request.path), dict(parse_qsl(body))
        step = f"{request.command} {url.path}"
        self.seen.append(step)
        if step in self.refusals:
            return self.refusals[step]
        if url.path == "/oauth/v2/authorize":
            self.state = dict(parse_qsl(url.query))["state"]
            forms = self.forms and "x-zitadel-login-client" not in request.headers
            return 302, "", [("location", "/v1?authRequestID=1" if forms else "/v2?authRequest=V2_1"), *COOKIES]
        if url.path in ("/v1", "/form", "/oidc/v1/end_session"):
            assert request.headers["cookie"] == "agent=1; csrf=2"
            return self._forms(url.path, form)
        if url.path == "/oauth/v2/token":
            assert request.headers["authorization"] == "Basic " + base64.b64encode(b"7:s%3As").decode()
            claims = base64.urlsafe_b64encode(b'{"aud": "7", "sub": "1"}').decode()
            return 200, {"access_token": "a", "id_token": f"e30.{claims}.s"}
        if step == "POST /v2/sessions":
            assert json.loads(body)["lifetime"] == "3600s"
        self.sessions += {"POST /v2/sessions": 1, "DELETE /v2/sessions/5": -1}.get(step, 0)
        told = {"sessionId": "5", "sessionToken": "t", "sub": "1", "callbackUrl": f"{HOME}?code=c&state={self.state}"}
        return 404 if url.path == "/v2" else 200, told

    def _forms(self, path, form):
        if path == "/oidc/v1/end_session":
            self.sessions = 0
            return 302, "", [("location", "/done")]
        if path == "/v1":
            return 200, page("Welcome", "loginName")
        assert form.pop("csrf") == "a+b"
        if form == {"loginName": "ann"}:
            return 200, page("Password", "password")
        if "password" in form and form["password"] != ACCOUNT["password"]:
            return 200, page("Password", "password", "Password is invalid")
        if "password" in form:
            self.sessions += 1
            return 200, page("One more thing", self.after_password)
        return 302, "", [("location", f"{HOME}?code=c&state={self.state}")]


@pytest.fixture
def zitadel():
    return Zitadel()


@pytest.fixture
def check(zitadel, tmp_path):
    def checked(**account):
        account = {key: value.format(port=port) for key, value in (ACCOUNT | account).items()}
        (tmp_path / "account").write_text(json.dumps(account))
        return trial.try_all_logins(
            OpenIdRoute("127.0.0.1", port, "", "https://id.shop.test", str(tmp_path / "account"))
        )

    with serving(zitadel) as port:
        yield checked


@pytest.mark.parametrize(
    ("forms", "account", "way"),
    [
        (True, TOKEN, login_forms.VIA_FORMS),
        (True, {"login": "forms"}, login_forms.VIA_FORMS),
        (True, TOKEN | {"login": "api"}, login.VIA_SESSION_API),
        (False, TOKEN, login.VIA_SESSION_API),
        (False, TOKEN | {"login_service": "127.0.0.1:{port}", "login": "api"}, login.VIA_SESSION_API),
    ],
)
def test_a_login_goes_the_way_of_its_application_and_is_ended(zitadel, check, forms, account, way):
    zitadel.forms = forms
    assert check(**account) == ([], {"through": way})
    assert zitadel.sessions == 0
    assert ("POST /form" in zitadel.seen) == (way == login_forms.VIA_FORMS)


@pytest.mark.parametrize(
    ("told", "account", "said"),
    [
        ({"forms": True}, {"password": "wrong"}, 'password:refused "Password is invalid"; correct username and'),
        ({"forms": True, "after_password": "new"}, {}, 'another-step "One more thing"; complete that step'),
        ({}, {"login": "forms"}, "page:404; set login_service"),
        ({"refusals": {"POST /v2/sessions": (404, {"message": "membership not found"})}}, {}, "IAM_LOGIN_CLIENT"),
        ({"refusals": {"PATCH /v2/sessions/5": (400, {"message": "Password is invalid"})}}, {}, "correct username"),
    ],
)
def test_a_refusal_is_quoted_with_its_remedy(zitadel, check, told, account, said):
    vars(zitadel).update(told)
    [line], _ = check(**TOKEN, **account)
    assert said in line
    assert zitadel.sessions == 0


@pytest.mark.parametrize(
    ("users", "seen", "warned"),
    [
        (9, {"through": login_forms.VIA_FORMS}, True),
        (1, {"through": login.VIA_SESSION_API}, True),
        (10, {"through": login_forms.VIA_FORMS}, False),
        (1, {"through": openid_steps.VIA_PASSWORD_GRANT}, False),
        (1, {}, False),
    ],
)
def test_few_test_users_are_a_warning_only_at_zitadel(tmp_path, users, seen, warned):
    (tmp_path / "account").write_text(json.dumps(ACCOUNT | {"username": "\n".join(map(str, range(users)))}))
    found = trial.warn_of_too_few_users(
        OpenIdRoute("127.0.0.1", 1, "", "https://id.shop.test", str(tmp_path / "account")), seen
    )
    assert [f"10 test users instead of {users}," in line for line in found] == ([True] if warned else [])


@pytest.mark.parametrize("forms", [True, False])
def test_locust_goes_the_same_way(zitadel, tmp_path, forms):
    zitadel.forms, log = forms, tmp_path / "logins.jsonl"
    with serving(zitadel) as port:
        (tmp_path / "account").write_text(json.dumps(ACCOUNT | TOKEN))
        command = [sys.executable, str(LOCUSTFILE.with_name("alone.py")), "-f", str(LOCUSTFILE), "--headless"]
        command += ["--host", f"http://127.0.0.1:{port}", "--think-s", "60", "--logins", str(log)]
        env = {"LOGIN_ISSUER": "https://id.shop.test", "LOGIN_ACCOUNT_FILE": str(tmp_path / "account")}
        with ChildProcess("locust", command, tmp_path / "log", env) as locust:
            until(lambda: locust.ended or (log.exists() and re.search("logout|false", log.read_text())), 120, "it ends")
    steps = {each["step"]: each["ok"] for each in read_requests(log)}
    assert all(steps.values())
    assert {"name" if forms else "session", "userinfo", "logout"} <= steps.keys()


def test_the_platform_file_chooses_the_way(shop):
    def account(secret, **keys):
        return file_objects.read_account(
            api_for_context(CONTEXT), Part("identity", "shop", "", 80, secret=secret, written=keys)
        )

    shop.secret("plain", **ACCOUNT)
    shop.secret("token", **ACCOUNT, **TOKEN)
    shop.service("page", {}, {3000: 3000}, address="127.2.0.9")
    assert account("plain", login="forms")["login"] == "forms"
    assert account("plain", login_service="page:3000")["login_service"] == "127.2.0.9:3000"
    with pytest.raises(PlatformError, match="but no login_client_token"):
        account("plain", login_service="page:3000", login="api")
    with pytest.raises(PlatformError, match=r"identity\.login_service=page:80: name a Service"):
        account("token", login_service="page:80")
