"""Every client accepts a CA without a key usage, as `openssl req -x509` makes it. Python 3.13's default rejects it."""

import asyncio
import contextlib
import datetime
import socket
import ssl
import threading

import httpx
import pytest
import redis
import requests
from cryptography.hazmat.primitives.asymmetric import ec

from chaosblink.components import https
from chaosblink.components.tls import TRUSTED_CA_VARIABLE
from chaosblink.platforms.file.path_service import tls_context
from chaosblink.products.redis import async_connection, server
from chaosblink.system.certificates import issue_files
from tests.support.servers.loopback import authority_without_key_usage

HERE, DAY = "127.0.0.1", datetime.timedelta(days=1)


def as_hvac(port, ca_file):
    with requests.Session() as session:
        session.trust_env = False
        session.mount("https://", https.FixedHostnameAdapter("server"))
        session.get(f"https://{HERE}:{port}", verify=ca_file, timeout=10)


CLIENTS = {
    "redis-py": lambda port, _: server.connect(HERE, port, "word").ping(),
    "redis-py with asyncio": lambda port, _: asyncio.run(
        async_connection.new_connection(HERE, port, "word", 10).connect()
    ),
    "hvac": as_hvac,
    "paths": lambda port, ca: httpx.get(f"https://{HERE}:{port}", verify=tls_context(ca, ""), trust_env=False),
}


@pytest.mark.parametrize("client", CLIENTS)
def test_the_client_sends_its_request(client, tmp_path, monkeypatch):
    key, received = ec.generate_private_key(ec.SECP256R1()), []
    for name, content in issue_files(authority_without_key_usage("ca", key, DAY), key, DAY, ["server"], [HERE]).items():
        (tmp_path / name).write_bytes(content)
    monkeypatch.setenv(TRUSTED_CA_VARIABLE, ca_file := str(tmp_path / "ca.crt"))
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(tmp_path / "tls.crt", tmp_path / "tls.key")

    def read_and_hang_up():
        with contextlib.suppress(OSError), context.wrap_socket(listener.accept()[0], server_side=True) as secured:
            received.append(secured.recv(1))

    with socket.create_server((HERE, 0)) as listener:
        listener.settimeout(10)
        (serving := threading.Thread(target=read_and_hang_up)).start()
        with pytest.raises((redis.RedisError, requests.ConnectionError, httpx.TransportError)):
            CLIENTS[client](listener.getsockname()[1], ca_file)
        serving.join()
    assert received in ([b"*"], [b"G"])
