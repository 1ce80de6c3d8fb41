"""Every TLS server presents a certificate of the platform, and a scanner finds no weak protocol or cipher."""

from __future__ import annotations

import contextlib
import datetime
import os
import socket
import socketserver
import ssl
import threading
from collections.abc import Iterator
from pathlib import Path

import pytest
from cryptography import x509

from blinkchamber.chart.certificates import CertificateAuthority
from blinkchamber.components import edge, mail, vault
from blinkchamber.conformance.exposure import does_not_apply
from chaosblink.components.tls import TRUSTED_CA_VARIABLE, context_trusting
from chaosblink.platforms import Instance, Target

NAMES = {"edge": edge.HOST, "mailfront": mail.HOST, "vault": vault.HOST}
"""The names in the components' certificates; all others use the component's name."""
SCHEMES = {"postgresql": "postgresql", "pgpool": "postgresql"}
"""Components whose own protocol negotiates TLS."""
OPTIONAL = (*SCHEMES, "redis", "sentinel", "identity")
"""Components that use TLS only with `tls.everywhere`."""
SSL_REQUEST = bytes.fromhex("0000000804d2162f")
WITHIN_S = 5.0
HARMLESS = {"dheat", "inappropriate_version_fallback", "lucky13"}
"""Findings that do not matter: every key exchange costs a server more than its client; there is nothing below TLS 1.2
to fall back to; OpenSSL and Go process CBC suites in constant time."""
pytestmark = pytest.mark.unaffected_by("events", "sentinel", "storage")  # tests stop only the first Sentinel
one_scanner = pytest.mark.xdist_group("scanner")


@pytest.fixture(params=[*NAMES, *OPTIONAL])
def server(request: pytest.FixtureRequest, target: Target) -> Instance:
    """Return an instance of a component that uses TLS here."""
    if request.param in OPTIONAL and not os.environ.get(TRUSTED_CA_VARIABLE):
        request.node.user_properties.append(("switched_off", "tls.everywhere"))
        does_not_apply(f"{request.param} does not use TLS here: tls.everywhere is off")
    if not (found := target.instances(request.param)):
        does_not_apply(f"{request.param} is not deployed")
    return found[-1]


@contextlib.contextmanager
def spoken_to(server: Instance, context: ssl.SSLContext, name: str) -> Iterator[ssl.SSLSocket]:
    """Yield a TLS connection to the server, whose certificate must be for `name`."""
    with socket.create_connection((server.address, server.port), WITHIN_S) as raw:
        if server.component in SCHEMES:
            raw.sendall(SSL_REQUEST)
            assert raw.recv(1) == b"S", "the server offers no TLS"
        with context.wrap_socket(raw, server_hostname=name) as secured:
            yield secured


def test_its_certificate_is_the_platforms_and_far_from_its_end(target: Target, server: Instance) -> None:
    """The certificate is signed by the platform's CA, and is far from expiry."""
    with spoken_to(server, context_trusting(target.ca_file), NAMES.get(server.component, server.component)) as secured:
        shown = x509.load_der_x509_certificate(secured.getpeercert(binary_form=True) or b"")
    begins, ends = shown.not_valid_before_utc, shown.not_valid_after_utc
    assert ends - datetime.datetime.now(datetime.UTC) > (ends - begins) / 4


def test_who_expects_another_server_refuses_it(target: Target, server: Instance) -> None:
    """A client that expects another host name rejects the certificate."""
    with (
        pytest.raises(ssl.SSLCertVerificationError, match="mismatch"),
        spoken_to(server, context_trusting(target.ca_file), "other.blinkchamber.test"),
    ):
        pass


def test_who_trusts_another_ca_refuses_it(server: Instance, tmp_path: Path) -> None:
    """A client that trusts only another CA rejects the certificate."""
    (tmp_path / "ca.crt").write_bytes(CertificateAuthority("foreign").certificate())
    with (
        pytest.raises(ssl.SSLCertVerificationError, match=r"local issuer|self-signed"),
        spoken_to(server, context_trusting(tmp_path / "ca.crt"), NAMES.get(server.component, server.component)),
    ):
        pass


def scanned(scheme: str, address: str, port: int) -> set[str]:
    """Return a server's old protocols and weaknesses. Only one worker imports the scanner, which takes seconds."""
    from cryptolyzer.tls.client import L7ClientTlsBase
    from cryptolyzer.tls.versions import AnalyzerVersions
    from cryptolyzer.tls.vulnerabilities import AnalyzerVulnerabilities

    versions = AnalyzerVersions().analyze(L7ClientTlsBase.from_scheme(scheme, address, port), None).versions
    found = AnalyzerVulnerabilities().analyze(L7ClientTlsBase.from_scheme(scheme, address, port), None)
    weak = {
        name
        for kind in (found.ciphers, found.dhparams, found.versions)
        for name, one in vars(kind).items()
        if getattr(one, "value", None)
    }
    return (weak - HARMLESS) | ({str(version) for version in versions} - {"TLS 1.2", "TLS 1.3"})


@one_scanner
def test_the_scanner_notices_a_weak_cipher() -> None:
    """Our TLS scanner detects a cipher that we weakened on purpose."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.maximum_version = ssl.TLSVersion.TLSv1_2
    try:
        context.set_ciphers("AECDH-AES128-SHA:@SECLEVEL=0")
    except ssl.SSLError:
        pytest.skip("this OpenSSL has no anonymous cipher")

    class Handshake(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            self.request.settimeout(WITHIN_S)
            with contextlib.suppress(OSError):
                context.wrap_socket(self.request, server_side=True).close()

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Handshake) as weak:
        threading.Thread(target=weak.serve_forever, daemon=True).start()
        try:
            assert "anonymous_dh" in scanned("tls", "127.0.0.1", weak.server_address[1])
        finally:
            weak.shutdown()


@one_scanner
def test_a_scanner_finds_no_old_protocol_and_no_weak_cipher(server: Instance) -> None:
    """A TLS scan finds no old protocol and no weak cipher."""
    assert scanned(SCHEMES.get(server.component, "tls"), server.address, server.port) == set()
