"""Every TLS client of a database refuses a server that cannot prove its identity."""

from __future__ import annotations

import contextlib
import datetime
import socket
import ssl
import threading
from collections.abc import Callable
from pathlib import Path

import psycopg
import pytest
from redis.exceptions import ConnectionError as NoConnection

from blinkchamber.chart.certificates import CertificateAuthority
from chaosblink.components.tls import TRUSTED_CA_VARIABLE, context_trusting
from chaosblink.products.postgresql import libpq
from chaosblink.products.redis import server as redis

HERE = "127.0.0.1"
SSL_REQUEST_LENGTH = 8


def postgresql(port: int, _ca_file: Path) -> None:
    libpq.connect(**libpq.connection_parameters(HERE, port, "chaos", "chaos", "word"))


def in_python(port: int, ca_file: Path) -> None:
    with (
        socket.create_connection((HERE, port)) as raw,
        context_trusting(ca_file).wrap_socket(raw, server_hostname=HERE),
    ):
        pass


CLIENTS: dict[str, tuple[Callable[[int, Path], None], type[Exception]]] = {
    "libpq": (postgresql, psycopg.OperationalError),
    "redis-py": (lambda port, _: redis.connect(HERE, port, "word").ping(), NoConnection),
    "ssl": (in_python, ssl.SSLCertVerificationError),
}


def serve(listener: socket.socket, context: ssl.SSLContext, asks_first: bool) -> None:
    with contextlib.suppress(OSError):
        raw, _ = listener.accept()
        with raw:
            if asks_first:
                raw.recv(SSL_REQUEST_LENGTH)
                raw.sendall(b"S")
            with context.wrap_socket(raw, server_side=True) as secured:
                secured.recv(1)


@pytest.mark.parametrize("client", CLIENTS)
@pytest.mark.parametrize(
    ("wrong", "told"),
    [("expired", "expired|verify failed"), ("other name", "match|mismatch"), ("foreign", "certificate")],
)
def test_it_is_refused(client: str, wrong: str, told: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    ours = CertificateAuthority("ours")
    (tmp_path / "ca.crt").write_bytes(ours.certificate())
    monkeypatch.setenv(TRUSTED_CA_VARIABLE, str(tmp_path / "ca.crt"))
    made = {
        "expired": CertificateAuthority("ours", datetime.timedelta(minutes=-1)),
        "foreign": CertificateAuthority("foreign"),
    }
    signer = made.get(wrong, ours)
    if wrong == "expired":
        (tmp_path / "ca.crt").write_bytes(signer.certificate())
    signer.issue(tmp_path / "server", ["127.0.0.2"] if wrong == "other name" else [HERE], ["server"])
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(tmp_path / "server" / "tls.pem")
    dial, refusal = CLIENTS[client]
    with socket.create_server((HERE, 0)) as listener:
        listener.settimeout(10)
        serving = threading.Thread(target=serve, args=(listener, context, client == "libpq"), daemon=True)
        serving.start()
        with pytest.raises(refusal, match=told):
            dial(listener.getsockname()[1], tmp_path / "ca.crt")
        serving.join(10)
