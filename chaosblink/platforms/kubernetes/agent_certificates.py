"""Issues one certificate for a cluster's agents and one for its runs; neither can be used for the other purpose."""

from __future__ import annotations

import datetime
import hashlib

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from chaosblink.certificates import builder, private_pem
from chaosblink.platforms.kubernetes import names
from chaosblink.platforms.kubernetes.agent_client import SERVER_NAME
from chaosblink.platforms.kubernetes.api import Json
from chaosblink.platforms.kubernetes.manifests import secret

LIFETIME = datetime.timedelta(days=90)
"""`chaosblink allow` renews the certificates; without that, chaos is no longer allowed after 90 days."""
Files = dict[str, bytes]


def issue() -> tuple[Files, Files]:
    """Return `ca.crt`, `tls.crt`, `tls.key` of the agents and of the runs; the CA's key is not kept."""
    key = ec.generate_private_key(ec.SECP256R1())
    name = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, "BlinkChaos agents")])
    ca = (
        builder(name, name, key, LIFETIME)
        .add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
        .sign(key, hashes.SHA256())
    )
    agents = _leaf(ca, key, SERVER_NAME, ExtendedKeyUsageOID.SERVER_AUTH)
    return agents, _leaf(ca, key, "chaosblink-run", ExtendedKeyUsageOID.CLIENT_AUTH)


def _leaf(ca: x509.Certificate, signer: ec.EllipticCurvePrivateKey, name: str, usage: x509.ObjectIdentifier) -> Files:
    key = ec.generate_private_key(ec.SECP256R1())
    subject = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, name)])
    certificate = (
        builder(subject, ca.subject, key, LIFETIME)
        .add_extension(x509.SubjectAlternativeName([x509.DNSName(name)]), critical=False)
        .add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
        .add_extension(x509.ExtendedKeyUsage([usage]), critical=True)
        .add_extension(x509.AuthorityKeyIdentifier.from_issuer_public_key(signer.public_key()), critical=False)
        .sign(signer, hashes.SHA256())
    )
    return {
        "ca.crt": ca.public_bytes(serialization.Encoding.PEM),
        "tls.crt": certificate.public_bytes(serialization.Encoding.PEM),
        "tls.key": private_pem(key),
    }


def as_secrets() -> tuple[list[Json], str]:
    """Return new certificates as Secrets, and a digest whose change restarts the agents."""
    agents, runs = issue()
    digest = hashlib.sha256(agents["tls.crt"]).hexdigest()[:16]
    return [secret(names.AGENT_TLS, agents), secret(names.RUN_TLS, runs)], digest
