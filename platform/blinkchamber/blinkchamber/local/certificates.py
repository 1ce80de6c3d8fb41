"""The certificate authority of one platform, and the first certificates of its servers."""

from __future__ import annotations

import datetime
import ipaddress
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import NameOID

from chaosblink.certificates import builder, private_pem
from chaosblink.state import write_private

LIFETIME = datetime.timedelta(days=30)
"""Long enough for any run, short enough that a forgotten platform's CA soon expires."""
RENEWED = datetime.timedelta(hours=24)
"""Lifetime of a server's certificate if it is renewed."""
KEY_USES = (
    *("digital_signature", "content_commitment", "key_encipherment", "data_encipherment", "key_agreement"),
    *("key_cert_sign", "crl_sign", "encipher_only", "decipher_only"),
)
"""All key usages that a certificate can have."""


class Authority:
    """Signs the first certificates of servers; its key lives only in this object and, if they are renewed, in Vault."""

    def __init__(self, platform: str, lifetime: datetime.timedelta = LIFETIME, renewed: bool = False) -> None:
        self._lifetime = RENEWED if renewed else lifetime
        self._key = ec.generate_private_key(ec.SECP256R1())
        self._name = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, f"BlinkChaos CA of {platform}")])
        self._certificate = (
            builder(self._name, self._name, self._key, lifetime)
            .add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
            .add_extension(_usage("key_cert_sign", "crl_sign"), critical=True)
            .add_extension(x509.SubjectKeyIdentifier.from_public_key(self._key.public_key()), critical=False)
            .sign(self._key, hashes.SHA256())
        )

    def certificate(self) -> bytes:
        """Return the CA's certificate as PEM."""
        return self._certificate.public_bytes(serialization.Encoding.PEM)

    def with_key(self) -> bytes:
        """Return it with its key, for the next signer."""
        return self.certificate() + private_pem(self._key)

    def files(self, addresses: list[str], names: list[str]) -> dict[str, bytes]:
        """Return `ca.crt`, `tls.crt` and `tls.key` of a new certificate."""
        key = ec.generate_private_key(ec.SECP256R1())
        subject = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, names[0])])
        alternatives = [x509.DNSName(n) for n in names] + [x509.IPAddress(ipaddress.ip_address(a)) for a in addresses]
        certificate = (
            builder(subject, self._name, key, self._lifetime)
            .add_extension(x509.SubjectAlternativeName(alternatives), critical=False)
            .add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
            .add_extension(_usage("digital_signature"), critical=True)
            .add_extension(x509.AuthorityKeyIdentifier.from_issuer_public_key(self._key.public_key()), critical=False)
            .sign(self._key, hashes.SHA256())
        )
        pem = certificate.public_bytes(serialization.Encoding.PEM)
        return {"ca.crt": self.certificate(), "tls.crt": pem, "tls.key": private_pem(key)}

    def issue(self, directory: Path, addresses: list[str], names: list[str]) -> None:
        """Write these files, and `tls.pem` with certificate and key together, as HAProxy wants them."""
        files = self.files(addresses, names)
        directory.mkdir(mode=0o700, parents=True, exist_ok=True)
        (directory / "ca.crt").write_bytes(files["ca.crt"])
        (directory / "tls.crt").write_bytes(files["tls.crt"])
        write_private(directory / "tls.key", files["tls.key"])
        write_private(directory / "tls.pem", files["tls.crt"] + files["tls.key"])


def _usage(*uses: str) -> x509.KeyUsage:
    return x509.KeyUsage(**{use: use in uses for use in KEY_USES})
