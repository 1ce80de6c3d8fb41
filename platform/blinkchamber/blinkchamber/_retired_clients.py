"""Tables and functions of earlier releases' clients, which knew every product by name."""

from __future__ import annotations

from collections.abc import Iterable
from functools import partial
from typing import Any

import redis

from blinkchamber.clients.mail import Mailboxes
from blinkchamber.clients.videoapp import Uploads
from blinkchamber.runs.extras import special_paths
from chaosblink import components, plugins
from chaosblink.clients import applications, workload
from chaosblink.clients.spec import PathSpec, Spec
from chaosblink.components.asking import reply_or_error
from chaosblink.components.questions import Known, Link, Question
from chaosblink.instances import Instance, Service, Services
from chaosblink.products.identity.route import OpenIdRoute
from chaosblink.products.postgresql import libpq
from chaosblink.products.postgresql.store import Postgresql as Rows
from chaosblink.products.postgresql.sweeper import own_sweeper
from chaosblink.products.redis.store import Redis as Lists
from chaosblink.products.vault.store import Vault as Secrets

OUR_STORES = ("postgresql", "vault", "redis-1", "redis-2", "redis-3")
SHIPPED = {"postgresql": Rows, "vault": Secrets, "redis": Lists}
READERS = {**SHIPPED, "dovecot": Mailboxes, "videoapp": Uploads}
PATHS = {name: kind.client for name, kind in plugins.every("paths").items()}
GROUP = "chaosblink.stores"
installed, store = partial(plugins.installed, "stores"), components.store_class
REDIS_KEY = "chaos:applications"
SWEEPER = own_sweeper()
_STOCK = ["postgresql/psycopg_pool", "postgresql/SQLAlchemy", "redis-1/redis-py", "vault/hvac"]
_STOCK += [f"redis-{number}/redis-py+Sentinel" for number in (1, 2, 3)]
CLIENTS = {path: partial(applications.client, path) for path in _STOCK}


def focus_paths(component: str, redis_set: int, whole_node: bool = False) -> list[PathSpec]:
    """Return the paths that measure a fault on BlinkChamber."""
    return special_paths(component, whole_node) or workload.focus_paths(component, redis_set)


def bystander_paths(
    focus: list[PathSpec], also_used: Iterable[str] = (), stores: Iterable[str] = OUR_STORES
) -> list[PathSpec]:
    """Return the slow paths beside them."""
    return workload.bystander_paths(focus, also_used, stores)


def patient_paths(focus: list[PathSpec], redis_wait: bool = False) -> list[PathSpec]:
    """Return the patient writers beside them."""
    edge = Service("edge", 0, {"administrator": "yes"}, {"password": ""})
    return workload.patient_paths(
        Spec("", "", [], [], services={"redis": edge, "vault": edge}, confirmed=redis_wait), focus
    )


def openid_route(services: Services) -> OpenIdRoute | None:
    """Return how the test users of a platform file log in; None without any."""
    return OpenIdRoute.find(Spec("", "", [], [], services=services))


def options_of(route: libpq.PostgresqlRoute, address: str, port: int) -> dict[str, Any]:
    """Return a route's connection parameters for one server."""
    return route.options(address, port)


def version(opened: redis.Redis) -> str:
    """Return the server's version; empty when it does not answer. Closes the client."""
    try:
        with opened as asked:
            answer: Any = asked.info("server")
            return str(answer["redis_version"])
    except (redis.RedisError, KeyError):
        return ""


def link(question: Question, instance: Instance, known: Known) -> Link:
    """Return a link for this question to this instance."""
    return question.link(instance, known)


async def reply(asked: Link, within_s: float) -> Any | None:
    """Return the instance's answer, or None if it does not arrive in time."""
    return (await reply_or_error(asked, within_s))[0]
