"""Issues one certificate for a cluster's agents and one for its runs; neither can be used for the other purpose.

An agent is our privileged pod on each node, which injects faults when a run asks for them over HTTPS. Both sides
present a certificate.
"""

from __future__ import annotations

import datetime
import hashlib

from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import ExtendedKeyUsageOID

from chaosblink.platforms.kubernetes import names
from chaosblink.platforms.kubernetes.agent_client import SERVER_NAME
from chaosblink.platforms.kubernetes.api import Json
from chaosblink.platforms.kubernetes.manifests import secret
from chaosblink.system.certificates import authority, issue_files

LIFETIME = datetime.timedelta(days=90)
"""`chaosblink allow` renews the certificates; without that, chaos is no longer allowed after 90 days."""
Files = dict[str, bytes]


def issue() -> tuple[Files, Files]:
    """Return `ca.crt`, `tls.crt`, `tls.key` of the agents and of the runs; the CA's key is not kept."""
    key = ec.generate_private_key(ec.SECP256R1())
    ca = authority("BlinkChaos agents", key, LIFETIME)
    return (
        issue_files(ca, key, LIFETIME, [SERVER_NAME], purpose=ExtendedKeyUsageOID.SERVER_AUTH),
        issue_files(ca, key, LIFETIME, ["chaosblink-run"], purpose=ExtendedKeyUsageOID.CLIENT_AUTH),
    )


def as_secrets() -> tuple[list[Json], str]:
    """Return new certificates as Secrets, and a digest whose change restarts the agents."""
    agents, runs = issue()
    digest = hashlib.sha256(agents["tls.crt"]).hexdigest()[:16]
    return [secret(names.AGENT_TLS, agents), secret(names.RUN_TLS, runs)], digest
