"""What `chaosblink describe` knows about Redis, Valkey and Sentinel. To support another chart, add it to PRODUCTS."""

from __future__ import annotations

from chaosblink.components.signs import COMPONENT, INSTANCE, NAME, Guess, Product, Seen, Signs
from chaosblink.products.redis.entry import SentinelEntry

OT = "the OT Redis operator"
PRODUCTS = (
    Product(OT, "redis_setup_type=replication", ("app",), ("redis_setup_type",), "redis", (6379,)),
    Product(OT, "redis_setup_type=sentinel", ("app",), ("redis_setup_type",), "sentinel", (26379,)),
    Product("Bitnami's Redis", f"{NAME}=redis,{COMPONENT} in (node,master,replica)", (INSTANCE, NAME), (COMPONENT,)),
    Product("Valkey", f"{NAME}=valkey", (INSTANCE, NAME), (COMPONENT,), settings={"master": "myprimary"}),
    Product(
        "redis-ha",
        "app=redis-ha,release",
        ("release", "app"),
        # The Sentinels' container has AUTH too, but only to reach the master.
        variables={"redis": {"password": ("AUTH",)}, "sentinel": {"password": ("SENTINELAUTH",)}},
    ),
)
OTHER_KEYS = {"password": ("redis-password", "valkey-password", "auth")}


def _of_both(*endings: str) -> tuple[str, ...]:
    return tuple(f"{product}_{ending}" for product in ("REDIS", "VALKEY") for ending in endings)


PASSWORD = _of_both("PASSWORD", "PASSWORD_FILE")


class SentinelSigns(Signs):
    """Also proposes the master's name."""

    def settings(self, seen: Seen) -> dict[str, Guess]:
        """Take it from a variable, or else guess the usual one."""
        if "master" in seen.plain:
            return {"master": Guess(seen.plain["master"])}
        usual = seen.product.settings.get("master", SentinelEntry.settings["master"].default)
        return {"master": Guess(usual, "a guess: `chaosblink check` names the right one")}


REDIS = Signs(
    ports=(6379,),
    port_names=("redis", "redis-tls", "valkey"),
    images="redis|valkey",
    commands=r"(redis|valkey)-server(?!.*--sentinel)",
    variables={
        "password": PASSWORD,
        "ca.crt": _of_both("TLS_CA_FILE", "TLS_CA_KEY", "TLS_CA_CERT"),
        "tls.crt": _of_both("TLS_CERT_FILE", "TLS_CERT"),
        "tls.key": _of_both("TLS_KEY_FILE", "TLS_CERT_KEY"),
    },
    other_keys=OTHER_KEYS,
    products=PRODUCTS,
    loads_its_account=True,
)
SENTINEL = SentinelSigns(
    ports=(26379,),
    port_names=("sentinel", "sentinel-tls", "redis-sentinel", "valkey-sentinel"),
    images="(redis|valkey)-sentinel",
    commands="(redis-|valkey-|--)sentinel",
    variables={"password": PASSWORD, "master": ("MASTER_GROUP_NAME", "REDIS_MASTER_SET")},
    other_keys=OTHER_KEYS,
    usually_has_no_account=True,
)
