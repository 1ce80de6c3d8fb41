"""Where the edge, a real HAProxy, sends people who log in: ZITADEL's own login page, or the page of its stand-in."""

from __future__ import annotations

import http.server
import ssl
import threading
from collections.abc import Iterator
from pathlib import Path

import httpx
import pytest

from chaosblink.waiting import until
from tests.support.chart.login_server import Server
from tests.support.chart.running_edge import running_edge
from tests.support.kubernetes.fake_api import STOPS_WITHIN_S

PLACES = {"identity": ("127.77.3.1", 8080), "login": ("127.77.3.2", 3000), "videoapp": ("127.77.3.3", 8082)}


@pytest.fixture
def servers() -> Iterator[None]:
    """Servers that answer every request with their name."""
    running = []
    for name, place in PLACES.items():

        class Named(http.server.BaseHTTPRequestHandler):
            protocol_version, said = "HTTP/1.1", name.encode()

            def do_GET(self) -> None:
                self.send_response(200)
                self.send_header("Content-Length", str(len(self.said)))
                self.end_headers()
                self.wfile.write(self.said)

            def log_message(self, *_: object) -> None:
                """Do not log requests."""

        running.append(Server(place, Named))
        threading.Thread(target=running[-1].serve_forever, args=(STOPS_WITHIN_S,), daemon=True).start()
    yield
    for server in running:
        server.shutdown()
        server.server_close()


@pytest.mark.parametrize(("product", "page"), [("login=127.77.3.2", "login"), ("", "videoapp")])
@pytest.mark.usefixtures("servers")
def test_zitadels_own_login_page_is_used_if_it_is_deployed(product: str, page: str, tmp_path: Path) -> None:
    given = {"IDENTITY": "identity=127.77.3.1", "VIDEOAPP": "videoapp=127.77.3.3", "ZITADEL_LOGIN": product}
    with running_edge(tmp_path, **given) as ports:
        trust = ssl.create_default_context(cafile=str(tmp_path / "ca.crt"))
        with httpx.Client(base_url=f"https://127.0.0.1:{ports['TLS']}", verify=trust, trust_env=False) as asked:
            until(lambda: asked.get("/").text == "identity", 10, "the edge serves")
            assert asked.get("/ui/v2/login/login?authRequest=1").text == page
            assert asked.get("/oauth/v2/keys").text == "identity"
        assert ("127.77.3.2:3000 check" in next(tmp_path.rglob("backends.cfg")).read_text()) == bool(product)
