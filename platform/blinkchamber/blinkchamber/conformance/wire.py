"""The traffic between client and server: TLS versions, the bytes on the wire, Prometheus' text format."""

from __future__ import annotations

import contextlib
import socket
import ssl
import tempfile
import threading
import warnings
from pathlib import Path

from prometheus_client.parser import text_string_to_metric_families
from prometheus_client.samples import Sample

from blinkchamber.chart.certificates import Authority

WITHIN_S = 5.0
OLD = "ALL:@SECLEVEL=0"
"""Makes OpenSSL offer TLS 1.0 and 1.1, which its default security level disables."""


def version(address: str, port: int, offered: ssl.TLSVersion, name: str = "") -> str:
    """Offer only one TLS version and return the negotiated one; empty if the server refuses the handshake.

    OSError if the server does not answer. The certificate is not checked, because nothing secret is sent.
    """
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    _speak_only(context, offered)
    with socket.create_connection((address, port), WITHIN_S) as raw:
        try:
            with context.wrap_socket(raw, server_hostname=name or None) as secured:
                return secured.version() or ""
        except (ssl.SSLError, ConnectionError):
            return ""


def can_speak(offered: ssl.TLSVersion) -> bool:
    """Return whether this machine's OpenSSL supports the version, tried with a server on loopback."""
    with tempfile.TemporaryDirectory() as folder:
        Authority("tls probe").issue(Path(folder), ["127.0.0.1"], ["localhost"])
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(Path(folder, "tls.pem"))
        _speak_only(context, offered)
        with socket.create_server(("127.0.0.1", 0)) as listener:
            listener.settimeout(WITHIN_S)
            server = threading.Thread(target=_serve_one, args=(listener, context), daemon=True)
            server.start()
            agreed = version("127.0.0.1", listener.getsockname()[1], offered)
            server.join(WITHIN_S)
    return agreed == offered.name.replace("_", ".")


def _speak_only(context: ssl.SSLContext, offered: ssl.TLSVersion) -> None:
    context.set_ciphers(OLD)
    with warnings.catch_warnings():
        # deprecated versions are what is tested
        warnings.simplefilter("ignore", DeprecationWarning)
        context.minimum_version = context.maximum_version = offered


def _serve_one(listener: socket.socket, context: ssl.SSLContext) -> None:
    connection, _ = listener.accept()
    try:
        with context.wrap_socket(connection, server_side=True) as secured:
            secured.recv(1)
    except OSError:
        connection.close()


class Wire:
    """A TCP relay on loopback that records all bytes in both directions."""

    def __init__(self, address: str, port: int) -> None:
        self._there = (address, port)
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.heard = bytearray()
        self._sockets: list[socket.socket] = [self._listener]
        threading.Thread(target=self._accept, daemon=True).start()

    @property
    def port(self) -> int:
        """The port for clients on 127.0.0.1."""
        return int(self._listener.getsockname()[1])

    def close(self) -> None:
        """Close the relay and all connections."""
        for each in self._sockets:
            with contextlib.suppress(OSError):
                each.shutdown(socket.SHUT_RDWR)
            each.close()

    def _accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                client, _ = self._listener.accept()
                server = socket.create_connection(self._there, 5)
                self._sockets += [client, server]
                for source, sink in ((client, server), (server, client)):
                    threading.Thread(target=self._pass, args=(source, sink), daemon=True).start()

    def _pass(self, source: socket.socket, sink: socket.socket) -> None:
        with contextlib.suppress(OSError):
            while heard := source.recv(65536):
                self.heard += heard
                sink.sendall(heard)
            sink.shutdown(socket.SHUT_WR)


def wire(address: str, port: int) -> contextlib.closing[Wire]:
    """Return a relay to the server, which a `with` block closes at its end."""
    return contextlib.closing(Wire(address, port))


def samples(text: str, name: str) -> list[Sample]:
    """Return the series of one name in the order of the page; ValueError if the page has another format."""
    return [one for family in text_string_to_metric_families(text) for one in family.samples if one.name == name]


def fires(text: str, name: str) -> list[Sample]:
    """Return the series that `name == 0` selects; an alert with this expression fires once for each of them."""
    return [one for one in samples(text, name) if one.value == 0]


def names(text: str) -> set[str]:
    """Return the names of all series on the page."""
    return {sample.name for family in text_string_to_metric_families(text) for sample in family.samples}
