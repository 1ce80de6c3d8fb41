"""No client of the platform reads its caller's settings or sends them to the platform."""

from __future__ import annotations

import base64
import os
import socket
import socketserver
import ssl
import subprocess
import sys
import threading
from collections import defaultdict
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest

from blinkchamber.chart.certificates import CertificateAuthority
from blinkchamber.components import COMPONENT_CLASSES
from chaosblink.components.entry import CA_CERT_KEY
from tests.clients.every_client import PORT, clients

MINE = "callers-own"
"""A marker in each of the caller's settings that could be sent."""
MINE_ENCODED = base64.b64encode(f"{MINE}:{MINE}".encode())
HANGS_S = 300
"""The clients get no real answers, and their own timeouts add up to almost a minute."""
TLS_HANDSHAKE, SSL_REQUEST = b"\x16", b"\x04\xd2\x16\x2f"
ANSWER = b'{"auth": {"client_token": "the-platforms"}, "sealed": false, "initialized": true, "standby": false}'


class Recorder(socketserver.ThreadingTCPServer):
    """Records everything that reaches an address, and answers just enough to keep each client going."""

    daemon_threads = allow_reuse_address = True

    def __init__(self, address: str, port: int, context: ssl.SSLContext) -> None:
        super().__init__((address, port), Connection)
        self.context, self.heard, self.reached = context, bytearray(), False
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()


class Connection(socketserver.BaseRequestHandler):
    """One connection, with TLS if the client starts a handshake."""

    server: Recorder

    def handle(self) -> None:
        link: socket.socket = self.request
        self.server.reached = True
        link.settimeout(2)
        try:
            if link.recv(1, socket.MSG_PEEK) == TLS_HANDSHAKE:
                link = self.server.context.wrap_socket(link, server_side=True)
            while heard := link.recv(65536):
                self.server.heard += heard
                if b" HTTP/1.1\r\n" in heard:
                    link.sendall(
                        b"HTTP/1.1 200 OK\r\ncontent-type: application/json\r\ncontent-length: %d\r\n\r\n%s"
                        % (len(ANSWER), ANSWER)
                    )
                elif heard.startswith(b"*"):
                    link.sendall(b"-ERR recorded\r\n")
                else:
                    return
        except OSError:
            return


@contextmanager
def recording(address: str, port: int, context: ssl.SSLContext) -> Iterator[Recorder]:
    with Recorder(address, port, context) as server:
        try:
            yield server
        finally:
            server.shutdown()  # or its thread would spin on the closed socket


@pytest.fixture
def home(tmp_path: Path) -> Path:
    """A person's home with a file for each client library that looks for one."""
    made = tmp_path / "home"
    (made / ".postgresql").mkdir(parents=True)
    for name, text in {
        ".vault-token": MINE,
        ".netrc": f"default login {MINE} password {MINE}",
        ".pgpass": f"*:*:*:*:{MINE}",
        ".pg_service.conf": f"[mine]\napplication_name={MINE}",
        ".postgresql/root.crt": MINE,
        ".postgresql/postgresql.crt": MINE,
        ".locust.conf": "run-time = 1s\nusers = 7",
    }.items():
        (made / name).write_text(text)
        (made / name).chmod(0o600)
    return made


def hostile(home: Path, proxy: int) -> dict[str, str]:
    """Return this process's PATH plus settings that must have no effect; `proxy` is a port on loopback."""
    given = dict.fromkeys(("http_proxy", "https_proxy", "HTTPS_PROXY"), f"http://{MINE}:{MINE}@127.0.0.1:{proxy}")
    given |= {"ALL_PROXY": f"socks5://127.0.0.1:{proxy}", "REDIS_URL": f"redis://127.0.0.1:{proxy}"}
    given |= dict.fromkeys(("VAULT_ADDR", "BAO_ADDR"), f"http://127.0.0.1:{proxy}")
    names = ("VAULT_TOKEN", "BAO_TOKEN", "VAULT_NAMESPACE", "VAULT_CLIENT_CERT", "VAULT_CLIENT_KEY", "VAULT_CACERT")
    names += ("SSL_CERT_FILE", "SSL_CERT_DIR", "REQUESTS_CA_BUNDLE", "CURL_CA_BUNDLE")
    names += ("PGAPPNAME", "PGDATABASE", "PGPASSWORD", "PGPASSFILE", "PGTZ", "PGDATESTYLE", "PGOPTIONS", "PGSERVICE")
    given |= dict.fromkeys(names, MINE)
    given |= {
        "PGHOSTADDR": "127.0.0.1",
        "PGPORT": str(proxy),
        "PGSSLMODE": "require",
        "PGTARGETSESSIONATTRS": "standby",
    }
    return given | {"HOME": str(home), "PATH": os.environ["PATH"]}


@pytest.mark.long
def test_no_client_of_the_platform_reads_or_sends_the_callers_settings(tmp_path: Path, home: Path) -> None:
    CertificateAuthority("recorded").issue(
        tmp_path, ["127.0.0.1"], ["identity.blinkchamber.test", "vault.blinkchamber.test"]
    )
    needed = {name for kind in COMPONENT_CLASSES.values() for name in kind.question.needs} - {CA_CERT_KEY}
    for name in ("secret", *needed):
        (tmp_path / name).write_text("the-platforms")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(tmp_path / "tls.crt", tmp_path / "tls.key")
    with ExitStack() as servers:
        asked = {
            name: servers.enter_context(recording(address, PORT, context)) for name, address, _ in clients(tmp_path)
        }
        proxy = servers.enter_context(recording("127.0.0.1", 0, context))
        command = [sys.executable, str(Path(__file__).with_name("every_client.py")), str(tmp_path)]
        subprocess.run(command, env=hostile(home, proxy.server_address[1]), check=True, timeout=HANGS_S)
    found = defaultdict(list)
    for name, server in asked.items():
        sent = any(own in server.heard for own in (MINE.encode(), MINE_ENCODED))
        found["never reached its server"] += [name] if not server.reached else []
        found["sent what is the caller's"] += [name] if sent else []
        found["asked for the TLS that only the caller wants"] += [name] if SSL_REQUEST in server.heard else []
    assert not {what: names for what, names in found.items() if names}
    assert not proxy.reached
