"""What `chaosblink describe` knows about PostgreSQL. To support another operator, add it to PRODUCTS."""

from __future__ import annotations

from chaosblink.components.signs import COMPONENT, INSTANCE, NAME, Guess, Product, Seen, Signs

CRUNCHY = "postgres-operator.crunchydata.com/"
PATRONI_WAITS_S = 30
"""Patroni's default `ttl`: the leader's key must expire before another server takes over."""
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
        waits_s=PATRONI_WAITS_S,
    ),
    Product(
        "Spilo",
        "",
        (),
        variables={"postgresql": {"username": ("PGUSER_SUPERUSER",), "password": ("PGPASSWORD_SUPERUSER",)}},
        waits_s=PATRONI_WAITS_S,
        pattern="(?m)^spilo",
    ),
    Product(
        "Patroni",
        "application=patroni,cluster-name",
        ("cluster-name",),
        ("application",),
        # Its example has only the superuser, whom the variables name and a pooler may not admit.
        secrets=("{name}-app*",),
        waits_s=PATRONI_WAITS_S,
        pattern="(?i)patroni",
    ),
    Product(
        "Crunchy's operator",
        f"{CRUNCHY}cluster,{CRUNCHY}instance",
        (f"{CRUNCHY}cluster",),
        (f"{CRUNCHY}data",),
        secrets=("{name}-pguser-{name}", "{name}-pguser-*"),
        waits_s=PATRONI_WAITS_S,
    ),
    Product("Bitnami's postgresql-ha", f"{NAME}=postgresql-ha,role!=witness", (INSTANCE, NAME), (COMPONENT, "role")),
)


class PostgresqlSigns(Signs):
    """Also proposes the user and the database."""

    def settings(self, seen: Seen) -> dict[str, Guess]:
        """Complete an account of which the password is known."""
        missing = [name for name in ("username", "dbname") if "password" in seen.held and name not in seen.held]
        return {
            name: Guess(seen.plain[name]) if name in seen.plain else Guess("postgres", "a guess") for name in missing
        }


SIGNS = PostgresqlSigns(
    ports=(5432,),
    port_names=("postgresql", "postgres", "tcp-postgresql"),
    images=r"postgres(ql)?(-repmgr)?|postgis|timescaledb(-ha)?|spilo.*|(.*[-_])?patroni",
    commands=r"(^|[ /])(postgres|patroni)( |$)",
    variables={
        "username": ("POSTGRES_USER", "POSTGRESQL_USERNAME", "PATRONI_SUPERUSER_USERNAME"),
        "password": (
            "POSTGRES_PASSWORD",
            "POSTGRES_PASSWORD_FILE",
            "POSTGRESQL_PASSWORD",
            "PATRONI_SUPERUSER_PASSWORD",
        ),
        "dbname": ("POSTGRES_DB", "POSTGRES_DATABASE", "POSTGRESQL_DATABASE"),
    },
    other_keys={"username": ("user",), "password": ("auth",), "dbname": ("database",)},
    products=PRODUCTS,
    pooler="pooler",
    pooler_ports=(5432, 6432, 9999),
    if_service_leads_to_all="a guess: it also leads to standbys, which refuse writes; name the primary's Service",
    loads_its_account=True,
)
