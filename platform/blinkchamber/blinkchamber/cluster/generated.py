"""Generates the passwords and certificates of a release as Kubernetes Secrets, which the chart only mounts.

They are created before the first installation, and later installations keep them.

The core servers are Vault, PostgreSQL, Redis, identity (the login server), the event relay and the edge (HAProxy).
The namespace `chaosblink` is for the test suite, and the injector is the Vault Agent Injector.
"""

from __future__ import annotations

import base64
import datetime
from contextlib import suppress
from itertools import chain

from cryptography import x509

from blinkchamber.chart import chart_names, secret_files
from blinkchamber.chart.certificates import CertificateAuthority
from blinkchamber.chart.chart_names import EDGE_HOST
from blinkchamber.components import COMPONENT_CLASSES, identity, vault
from blinkchamber.components.edge import Edge
from blinkchamber.components.postgresql import PASSWORDS
from blinkchamber.locations import CHART
from chaosblink.components.entry import CA_CERT_KEY as CA_FILE
from chaosblink.platforms.kubernetes.api import CORE, Api, Json, NotFound
from chaosblink.platforms.kubernetes.names import NAMESPACE
from chaosblink.system import yaml_files

WEBHOOKS_PATH = "/apis/admissionregistration.k8s.io/v1/mutatingwebhookconfigurations"
INJECTOR_WEBHOOK_PATH = f"{WEBHOOKS_PATH}/{chart_names.INJECTOR_DEPLOYMENT}"
SECRET, CA = chart_names.PASSWORDS_SECRET, chart_names.CA_CONFIG_MAP
TLS_SECRET_TYPE = "kubernetes.io/tls"
"""The type of a Secret with a certificate."""
CHART_DEFAULTS = yaml_files.read_yaml(CHART / "values.yaml")
OPTIONAL_SERVERS: dict[str, Json] = {
    name: {"namespace": "blinkchamber", "secrets": (), "hosts": (), **entry}
    for name, entry in CHART_DEFAULTS["servers"].items()
}
"""Additional servers: their entries list their secrets and the host names for their certificates."""

_CORE_SECRETS: dict[str, tuple[str, ...]] = {
    "blinkchamber": (
        "seal-key",
        "zitadel-password",
        "redis-password",
        "masterkey",
        "login-client-token",
        "user-password",
        "vault-backup-password",
        "vault-clients-password",
        "mail-password",
        "webmail-key",
        "client-ids",
        "api-secret",
    ),
    "database": (
        *PASSWORDS,
        *(f"{name}-password" for name in CHART_DEFAULTS["postgresql-ha"]["databases"]),
        "repmgr-password",
        "redis-password",
    ),
    # for the event relay; identity gets its secrets from Vault through the injector
    "identity": ("zitadel-password", "chaos-password", "redis-password"),
    "ingress": ("redis-password",),
    "mail": (),
    "chaosblink": (
        # The secrets with which the suite asks each kind of server for its role.
        *(name for kind in COMPONENT_CLASSES.values() for name in kind.question.needs if name != CA_FILE),
        "postgres-password",
        "zitadel-password",
        "user-password",
        "login-client-token",
        "api-secret",
        "mail-password",
    ),
}
"""The secrets of the core's servers, by namespace."""
SECRETS_BY_NAMESPACE = {
    namespace: (
        *names,
        *{name for entry in OPTIONAL_SERVERS.values() if entry["namespace"] == namespace for name in entry["secrets"]},
    )
    for namespace, names in _CORE_SECRETS.items()
}
"""Namespace -> exactly the secrets that its pods mount. vault-setup adds the suite's login to Vault."""

LIFETIME = datetime.timedelta(days=397)
"""The lifetime of the CA, and of certificates that Vault does not renew."""
RENEW_BEFORE = datetime.timedelta(days=30)
"""A CA that expires sooner than this is replaced."""

DATABASE_SERVICE_NAMES = {
    "postgresql": ("*.postgresql-ha-postgresql",),
    "pgpool": ("*.postgresql-ha-pgpool-headless", "postgresql-ha-pgpool"),
    "redis": ("*.redis-masters", "*.redis-replicas", "redis-master"),
    "sentinel": ("*.redis-sentinel",),
}
"""Additional names of the servers in namespace `database`, for their certificates."""

CERTIFICATES: tuple[tuple[str, str, tuple[str, ...]], ...] = (
    (
        "blinkchamber",
        "vault-tls",
        (
            vault.HOST,
            "*.vault-internal.blinkchamber.svc.cluster.local",
            "vault.blinkchamber.svc.cluster.local",
            "vault.blinkchamber.svc",
        ),
    ),
    *(
        ("database", f"{server}-tls", (server, EDGE_HOST, *(f"{name}.database.svc.cluster.local" for name in services)))
        for server, services in DATABASE_SERVICE_NAMES.items()
    ),
    ("identity", "identity-tls", ("identity", identity.HOST)),
    ("blinkchamber", "injector-tls", ("vault-agent-injector-svc.blinkchamber.svc",)),
    ("ingress", "edge-tls", (*Edge.certificate, "edge.ingress.svc")),
    *(
        (entry["namespace"], f"{name}-tls", tuple(entry["hosts"]))
        for name, entry in OPTIONAL_SERVERS.items()
        if entry["hosts"]
    ),
)
"""Namespace, Secret and the names in the certificate, which cannot contain pods' changing addresses."""


def ensure_secrets(api: Api, generated_ids: bool = True) -> int:
    """Create missing secrets in all namespaces, reusing values from other namespaces, and return the number created."""
    existing = {namespace: secret_or_none(api, namespace, SECRET) for namespace in SECRETS_BY_NAMESPACE}
    values: dict[str, bytes] = {}  # a secret has the same value in every namespace
    for data in existing.values():
        values |= data or {}
    # Vault is set up only once, so a platform from an earlier release keeps its fixed client ids.
    is_new_platform = "login-client-token" not in values
    fresh = secret_files.generate(chain(*SECRETS_BY_NAMESPACE.values()), generated_ids and is_new_platform)
    values = fresh | values
    created = 0
    for namespace, names in SECRETS_BY_NAMESPACE.items():
        present = existing[namespace] or {}
        missing = {name: values[name] for name in names if name not in present}
        created += len(missing)
        if missing:
            put_secret(api, namespace, SECRET, missing)
    # The Job that sets up Vault stores its keys in this Secret. It may only update it, so we create it empty.
    if secret_or_none(api, *chart_names.VAULT_INIT_SECRET) is None:
        put_secret(api, *chart_names.VAULT_INIT_SECRET, {})
    return created


def ensure_certificates(api: Api, renewed: bool = False) -> tuple[str, bool]:
    """Return the CA (PEM) and whether all certificates were created now.

    They are created together if one is missing or their CA expires within 30 days, because the CA's key is not kept.
    With `renewed`, a Vault that is not set up yet gets the key, and the certificates are valid for hours only.
    """
    authority = _authority_in_use(api)
    if authority and all(secret_or_none(api, namespace, name) for namespace, name, _ in CERTIFICATES):
        return authority, False
    vault_gets_key = renewed and not secret_or_none(api, *chart_names.VAULT_INIT_SECRET)  # empty until Vault is set up
    new_authority = CertificateAuthority("blinkchamber", LIFETIME, renewed=vault_gets_key)
    for namespace, name, names in CERTIFICATES:
        put_secret(api, namespace, name, new_authority.files(["127.0.0.1"], list(names)), TLS_SECRET_TYPE)
    if vault_gets_key:
        put_secret(api, *chart_names.VAULT_INIT_SECRET, {"ca.pem": new_authority.with_key()})
    pem = new_authority.certificate().decode()
    for namespace in SECRETS_BY_NAMESPACE:
        put_ca(api, namespace, pem)
    return pem, True


def _authority_in_use(api: Api) -> str | None:
    """Return the CA (PEM) if all namespaces have the same one and it does not expire soon; otherwise None."""
    copies = {_read_ca(api, namespace) for namespace in SECRETS_BY_NAMESPACE}
    if len(copies) != 1 or None in copies:
        return None
    pem = copies.pop() or ""
    remaining = x509.load_pem_x509_certificate(pem.encode()).not_valid_after_utc - datetime.datetime.now(datetime.UTC)
    return pem if remaining > RENEW_BEFORE else None


def has_api_group(api: Api, group: str) -> bool:
    """Return whether the cluster has this group of its API, such as `cert-manager.io/v1`."""
    with suppress(NotFound):
        api.ask(f"look for {group}", f"/apis/{group}")
        return True
    return False


def secret_or_none(api: Api, namespace: str, name: str) -> dict[str, bytes] | None:
    """Return a Secret's values; None if there is no such Secret."""
    try:
        return api.secret(namespace, name)
    except NotFound:
        return None


def put_secret(api: Api, namespace: str, name: str, values: dict[str, bytes], kind: str = "Opaque") -> None:
    """Add or replace these values in a Secret."""
    data = {key: base64.b64encode(value).decode() for key, value in values.items()}
    api.put(f"{CORE}/namespaces/{namespace}/secrets", {"metadata": _metadata(name), "data": data, "type": kind})


def _read_ca(api: Api, namespace: str) -> str | None:
    try:
        return api.config_map(namespace, CA).get("ca.crt")
    except NotFound:
        return None


def put_ca(api: Api, namespace: str, pem: str) -> None:
    """Make the pods of a namespace trust these CAs."""
    api.put(f"{CORE}/namespaces/{namespace}/configmaps", {"metadata": _metadata(CA), "data": {"ca.crt": pem}})


def put_webhook_ca(api: Api, bundle: str) -> None:
    """Make the API server trust the injector under these CAs (PEM in base64); no error without its webhook."""
    webhook = {"name": "vault.hashicorp.com", "clientConfig": {"caBundle": bundle}}
    with suppress(NotFound):
        api.ask("change the CA of the injector's webhook", INJECTOR_WEBHOOK_PATH, "PATCH", {"webhooks": [webhook]})


def ca_bundle_in_use(api: Api) -> str:
    """Return the CAs that are trusted now, as the chart's `tls.caBundle`; empty if there are none."""
    return base64.b64encode((_read_ca(api, NAMESPACE) or "").encode()).decode()


def _metadata(name: str) -> Json:
    labels = dict([chart_names.PART_OF_LABEL, ("app.kubernetes.io/managed-by", "chaosblink")])
    return {"name": name, "labels": labels}
