"""What `chaosblink describe` knows about charts and operators. To support another one, add it to PRODUCTS."""

from __future__ import annotations

import re
from dataclasses import dataclass, field

PORTS = {5432: "postgresql", 6379: "redis", 26379: "sentinel", 8200: "vault"}
"""Ports by which a server is recognized: its container declares one, or a Service leads to it."""
PORT_NAMES = {
    **dict.fromkeys(("postgresql", "postgres", "tcp-postgresql"), "postgresql"),
    **dict.fromkeys(("redis", "redis-tls", "valkey"), "redis"),
    **dict.fromkeys(("sentinel", "sentinel-tls", "redis-sentinel", "valkey-sentinel"), "sentinel"),
}
"""Names by which a server is recognized on another port."""
IN_FRONT = re.compile("pool|bouncer|proxy|exporter|pgcat|odyssey")
"""Containers with these names or images listen on a server's port, but are not servers."""
POOLER_PORTS = (5432, 6432, 9999)
LOGIN_PORTS = (3000,)
"""The ports of a login page that runs in pods of its own."""
CHANGING = re.compile("hash$|version$|chart$|active$|sealed$|initialized$|standby$|pod-name$|pod-index$")
"""Labels that change with an upgrade or a failover."""
ROLES = ("master", "primary", "leader", "replica", "slave", "standby")
"""Values of labels that change with a failover."""
WRITES = re.compile(r"-rw$|primary|master|active|leader")
"""Services with such names lead to the server that accepts writes."""
READS = re.compile(r"-(ro|r|repl|replicas?|read|readonly|standbys?|slaves?)$")
"""Services with such names lead to servers that refuse writes."""

Variables = dict[str, tuple[str, ...]]
"""For each value that a client needs, the variables of the server's container that may hold it or name its file."""


def _redis(*prefixes: str) -> Variables:
    endings = {
        "password": ("PASSWORD", "PASSWORD_FILE"),
        "ca.crt": ("TLS_CA_FILE", "TLS_CA_KEY", "TLS_CA_CERT"),
        "tls.crt": ("TLS_CERT_FILE", "TLS_CERT"),
        "tls.key": ("TLS_KEY_FILE", "TLS_CERT_KEY"),
    }
    return {name: tuple(f"{start}_{end}" for start in prefixes for end in ends) for name, ends in endings.items()}


VARIABLES: dict[str, Variables] = {
    "postgresql": {
        "username": ("POSTGRES_USER", "POSTGRESQL_USERNAME", "PATRONI_SUPERUSER_USERNAME"),
        "password": (
            "POSTGRES_PASSWORD",
            "POSTGRES_PASSWORD_FILE",
            "POSTGRESQL_PASSWORD",
            "PATRONI_SUPERUSER_PASSWORD",
        ),
        "dbname": ("POSTGRES_DB", "POSTGRES_DATABASE", "POSTGRESQL_DATABASE"),
    },
    "redis": _redis("REDIS", "VALKEY"),
    "sentinel": {
        "password": _redis("REDIS", "VALKEY")["password"],
        "master": ("MASTER_GROUP_NAME", "REDIS_MASTER_SET"),
    },
    "vault": {"ca.crt": ("VAULT_CACERT", "BAO_CACERT"), "url": ("VAULT_ADDR", "BAO_ADDR")},
    "identity": {
        "url": ("KC_HOSTNAME", "KC_HOSTNAME_URL", "ZITADEL_EXTERNALDOMAIN"),
        "path": ("KC_HTTP_RELATIVE_PATH",),
    },
}
"""The variables of the usual images, by kind of server."""
OTHER_KEYS = {"username": ("user",), "password": ("redis-password", "valkey-password", "auth"), "dbname": ("database",)}
"""Other names of a value in the Secrets of these products."""
GUESSES = {"username": "postgres", "dbname": "postgres"}
"""PostgreSQL's values if neither a Secret nor a variable has them."""

NAME, INSTANCE, COMPONENT = (f"app.kubernetes.io/{key}" for key in ("name", "instance", "component"))
CRUNCHY = "postgres-operator.crunchydata.com/"


@dataclass(frozen=True, slots=True)
class Product:
    """A chart or an operator."""

    name: str
    marks: str
    """A selector for the servers of all its installations."""
    installation: tuple[str, ...]
    """Labels whose values tell installations apart; a pooler has the same. The first is `{name}` in `secrets`."""
    servers: tuple[str, ...] = ()
    """Further labels for the selector, if all servers have them."""
    kind: str = ""
    """The kind of server, if its ports do not tell."""
    ports: tuple[int, ...] = ()
    """The ports of that kind, the preferred one first."""
    secrets: tuple[str, ...] = ()
    """Patterns for the name of a Secret with an account, the best one first."""
    variables: dict[str, Variables] = field(default_factory=dict)
    """Replaces VARIABLES for a kind."""
    master: str = ""
    """The Sentinels' usual name of the master, if it is not mymaster."""
    issuer_path: str = ""
    """The issuer's path; `{realm}` is the realm that the servers import, or else `master`."""
    imports: str = ""
    """The folder from which the servers import files named REALM-realm.json."""
    account: tuple[str, ...] = ()
    """Further keys that the test user's Secret needs."""
    login_page: str = ""
    """A selector for the pods of its login page; they share the first label of `installation` with the servers."""
    advice: str = ""
    """A comment on the Secret."""
    waits_s: int = 0
    """How long its default settings wait before a failover, if that leaves no room within the usual bound."""


PRODUCTS = (
    Product(
        "CloudNativePG",
        "cnpg.io/podRole=instance",
        ("cnpg.io/cluster",),
        ("cnpg.io/podRole",),
        secrets=("{name}-app", "{name}-superuser"),
    ),
    Product(
        "Zalando's operator",
        "application=spilo,cluster-name",
        ("cluster-name",),
        ("application",),
        # Its Secrets name no database, and only the superuser can write to every one.
        secrets=("postgres.{name}.credentials*",),
        advice="the superuser; you may name an application's Secret and its dbname instead",
        waits_s=30,
    ),
    Product(
        "Patroni",
        "application=patroni,cluster-name",
        ("cluster-name",),
        ("application",),
        # Its example has only the superuser, whom the variables name and a pooler may not admit.
        secrets=("{name}-app*",),
        waits_s=30,
    ),
    Product(
        "Crunchy's operator",
        f"{CRUNCHY}cluster,{CRUNCHY}instance",
        (f"{CRUNCHY}cluster",),
        (f"{CRUNCHY}data",),
        secrets=("{name}-pguser-{name}", "{name}-pguser-*"),
        waits_s=30,
    ),
    Product("Bitnami's postgresql-ha", f"{NAME}=postgresql-ha,role!=witness", (INSTANCE, NAME), (COMPONENT, "role")),
    Product("the OT Redis operator", "redis_setup_type=replication", ("app",), ("redis_setup_type",), "redis", (6379,)),
    Product(
        "the OT Redis operator", "redis_setup_type=sentinel", ("app",), ("redis_setup_type",), "sentinel", (26379,)
    ),
    Product("Bitnami's Redis", f"{NAME}=redis,{COMPONENT} in (node,master,replica)", (INSTANCE, NAME), (COMPONENT,)),
    Product("Valkey", f"{NAME}=valkey", (INSTANCE, NAME), (COMPONENT,), master="myprimary"),
    Product(
        "redis-ha",
        "app=redis-ha,release",
        ("release", "app"),
        # The Sentinels' container has AUTH too, but only to reach the master.
        variables={"redis": {"password": ("AUTH",)}, "sentinel": {"password": ("SENTINELAUTH",)}},
    ),
    Product("vault-helm", f"{NAME}=vault,component=server", (INSTANCE, NAME), ("component",)),
    Product("openbao-helm", f"{NAME}=openbao,component=server", (INSTANCE, NAME), ("component",)),
    *(
        Product(
            "Keycloak",
            marks,
            (INSTANCE, label),
            (COMPONENT,),
            "identity",
            (8080, 8443),
            issuer_path="/realms/{realm}",
            imports="/opt/keycloak/data/import",
            advice="the client must allow direct access grants",
        )
        for label, marks in (("app", "app=keycloak"), (NAME, f"{NAME} in (keycloak,keycloakx)"))
    ),
    Product(
        "ZITADEL's chart",
        f"{NAME}=zitadel,{COMPONENT}=start",
        (INSTANCE, NAME),
        (COMPONENT,),
        "identity",
        (8080,),
        account=("login_client_token", "login_client_id", "redirect_uri"),
        login_page=f"{COMPONENT}=login",
    ),
)
UNKNOWN = Product("", "", ())
"""Stands for servers that were installed in any other way."""
