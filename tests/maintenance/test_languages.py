"""A refused password is recognized whatever PostgreSQL's `lc_messages` is."""

import socket
import struct
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

from chaosblink.products.postgresql import libpq, writer


def refuse(listener, severity, message, after_password):
    with listener.accept()[0] as client:
        client.recv(1000)
        if after_password:
            client.sendall(b"R" + struct.pack("!II", 8, 3))
            client.recv(1000)
        fields = f"S{severity}\0M{message}\0\0".encode()
        client.sendall(b"E" + struct.pack("!I", 4 + len(fields)) + fields)


@pytest.mark.parametrize(
    ("severity", "message", "after_password", "reason"),
    [
        ("FATAL", "Passwort-Authentifizierung für Benutzer »shop« fehlgeschlagen", True, "28P01"),
        ("致命错误", '用户 "shop" Password 认证失败', True, "28P01"),
        ("FATAL", "kein pg_hba.conf-Eintrag für Benutzer »shop«", False, "login-refused"),
        ("FATAL", 'database "shop" does not exist', True, "login-refused"),
    ],
)
def test_only_a_refusal_of_the_account_counts_as_a_wrong_password(severity, message, after_password, reason):
    with socket.create_server(("127.0.0.1", 0)) as listener, ThreadPoolExecutor() as pool:
        listener.settimeout(30)
        pool.submit(refuse, listener, severity, message, after_password)
        with pytest.raises(psycopg.OperationalError) as raised:
            libpq.connect(
                **libpq.connection_parameters(*listener.getsockname(), "shop", "shop", "old") | {"sslmode": "disable"}
            )
    assert writer.short_reason(raised.value) == reason
