"""A real ZITADEL with its PostgreSQL and its Login v2, behind a proxy that records the requests for the latter.

They run in a network namespace without a route out, because by default both ask a cloud's metadata address.
"""

import http.client
import json
import os
import secrets
import shutil
import signal
import subprocess
import tempfile
from contextlib import ExitStack, contextmanager
from pathlib import Path

import httpx
import psycopg
import pytest

from blinkchamber.clients import zitadel_api, zitadel_user_setup
from chaosblink.products.identity.login import Response
from chaosblink.waiting import until
from tests.support.servers.docker_daemon import own_network
from tests.support.servers.loopback import as_postgres
from tests.support.servers.provider import serving

# CHAOSBLINK_TEST_ZITADEL: ZITADEL's program, for the tests of its Login v2.
PROGRAM = os.environ.get("CHAOSBLINK_TEST_ZITADEL", "")
# CHAOSBLINK_TEST_LOGIN: The standalone folder of Login v2, for the same tests. They need `node` on the PATH.
LOGIN_FOLDER = os.environ.get("CHAOSBLINK_TEST_LOGIN", "")
needs_login_v2 = pytest.mark.skipif(
    not (PROGRAM and LOGIN_FOLDER), reason="CHAOSBLINK_TEST_ZITADEL and CHAOSBLINK_TEST_LOGIN do not name the programs"
)
API_PORT, LOGIN_PORT = 8080, 3000
STARTS_S = 300


class Proxy:
    """Routes as the ingress of ZITADEL's chart does."""

    def __init__(self):
        self.seen = []
        """Method, target, headers and body of each request for Login v2."""

    def __call__(self, request, body):
        headers = {name.lower(): value for name, value in request.headers.items() if name.lower() != "accept-encoding"}
        if is_for_login := request.path.startswith("/ui/v2/login"):
            self.seen.append((request.command, request.path, headers, body))
        link = http.client.HTTPConnection("127.0.0.1", LOGIN_PORT if is_for_login else API_PORT)
        link.request(request.command, request.path, body.encode(), headers)
        with link.getresponse() as answer:
            of_that_link = "connection", "content-length", "keep-alive", "transfer-encoding"
            kept = [each for each in answer.getheaders() if each[0].lower() not in of_that_link]
            return answer.status, answer.read().decode(errors="replace"), [*kept, ("connection", "close")]


class Zitadel:
    def __init__(self, folder, stack):
        self.folder, self._stack = folder, stack
        self.proxy = Proxy()
        self.port = stack.enter_context(serving(self.proxy))
        self.issuer = f"http://localhost:{self.port}"  # a browser keeps its `Secure` cookies for this name
        subprocess.run(as_postgres(["initdb", "-D", folder / "data", "-U", "postgres", "--no-sync"]), check=True)
        self._start_database()
        self._start_api()
        token = (folder / "token").read_text().strip()
        self.admin = stack.enter_context(
            httpx.Client(base_url=self.issuer, headers={"authorization": f"Bearer {token}"}, timeout=60)
        )
        setup = zitadel_user_setup.setup_for_user_chart(self.admin, token, STARTS_S)
        names = [f"user-{number}@shop.test" for number in range(10)]
        self.account = setup.run(names, f"${secrets.token_hex(8)}-aA1", zitadel_api.timestamp_in_days(1))
        self._start_login()
        self.admin.get("/ui/v2/login/loginname")  # its first page takes many seconds on a busy machine

    def send(self, request):
        url = self.issuer + request.target
        answer = httpx.request(request.method, url, headers=request.headers, content=request.body, timeout=STARTS_S)
        return Response(answer.status_code, answer.headers, answer.content, answer.headers.get_list("set-cookie"))

    @contextmanager
    def without_database(self):
        self.database.send_signal(signal.SIGQUIT)
        self.database.wait()
        try:
            yield
        finally:
            self._start_database()
            until(lambda: self.admin.get("/auth/v1/users/me").is_success, STARTS_S, "ZITADEL has its database again")

    def _start_database(self):
        command = as_postgres(["postgres", "-D", self.folder / "data", "-k", "", "-c", "fsync=off"])
        self.database = self._start("postgres", command)
        until(lambda: self.sql("SELECT 1", "postgres"), STARTS_S, "PostgreSQL answers")

    def sql(self, query, database="zitadel"):
        with psycopg.connect(host="127.0.0.1", user="postgres", dbname=database) as link:
            return link.execute(query).fetchone()[0]

    def count_events(self, kind):
        return self.sql(f"SELECT count(*) FROM eventstore.events2 WHERE event_type = '{kind}'")

    def _start_api(self):
        user = {"Username": "postgres", "SSL": {"Mode": "disable"}}
        settings = {
            "Machine": {"Identification": {"Webhook": {"Enabled": False}, "Hostname": {"Enabled": True}}},
            "ServicePing": {"Enabled": False},
            "Telemetry": {"Enabled": False},
            "ExternalPort": self.port,
            "Database": {"postgres": {"Host": "127.0.0.1", "User": user, "Admin": user}},
            "SystemDefaults": {"PasswordHasher": {"Hasher": {"Cost": 10}}},
            "FirstInstance": {
                "PatPath": str(self.folder / "token"),
                "Org": {"Machine": {"Machine": {"Username": "admin", "Name": "admin"}, "Pat": {"Scopes": ["openid"]}}},
            },
        }
        (file := self.folder / "zitadel.yaml").write_text(json.dumps(settings))
        options = ["--config", file, "--steps", file, "--tlsMode", "disabled", "--masterkeyFromEnv"]
        self._start("zitadel", [PROGRAM, "start-from-init", *options], ZITADEL_MASTERKEY=secrets.token_hex(16))
        until(lambda: httpx.get(f"http://127.0.0.1:{API_PORT}/debug/ready").is_success, STARTS_S, "ZITADEL is ready")

    def _start_login(self):
        self._start(
            "login",
            ["node", f"{LOGIN_FOLDER}/apps/login/server.js"],
            HOSTNAME="127.0.0.1",
            OTEL_SDK_DISABLED="true",
            NEXT_TELEMETRY_DISABLED="1",
            ZITADEL_API_URL=f"http://127.0.0.1:{API_PORT}",
            ZITADEL_SERVICE_USER_TOKEN=self.account["login_client_token"],
            ZITADEL_SESSION_COOKIE_SECRET=secrets.token_hex(16),
        )
        page = f"http://127.0.0.1:{LOGIN_PORT}/ui/v2/login/healthy"
        until(lambda: httpx.get(page, timeout=60).is_success, STARTS_S, "Login v2 answers")

    def _start(self, name, command, **variables):
        with (self.folder / f"{name}.log").open("ab") as log:
            process = subprocess.Popen(command, env={"PATH": os.environ["PATH"]} | variables, stdout=log, stderr=log)
        self._stack.enter_context(process)
        self._stack.callback(process.send_signal, signal.SIGINT)
        return process


@contextmanager
def running():
    with own_network(), ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(ignore_cleanup_errors=True)))
        shutil.chown(folder, "postgres")
        yield Zitadel(folder, stack)
