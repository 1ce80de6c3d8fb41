"""Turns a platform's description into the settings of its clients, and chooses the paths that it allows."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from typing import Any

from blinkchamber.clients import credentials
from blinkchamber.clients.events import read_both_sides
from chaosblink import scalars
from chaosblink.clients import stores
from chaosblink.clients.spec import (
    BYSTANDER,
    LOGIN_DEADLINE,
    EventsRoute,
    LoginRoute,
    MailRoute,
    OpenIdRoute,
    PathSpec,
    PostgresqlRoute,
    RedisRoute,
    Spec,
    VaultRoute,
)
from chaosblink.history import OWN_PATH, EventRead, store_of
from chaosblink.instances import Service, Services
from chaosblink.platforms import Target


def clients(
    target: Target, run: str, folder: Path, paths: list[PathSpec], book: str = "", redis_wait: bool = False
) -> Spec:
    """Return the settings of a client process: login prober or writers, by their paths."""
    services = target.services()
    routes = _routes(services, redis_wait)
    if target.ours:  # only here are the seeded users, the mailboxes and the other secrets known
        secrets = str(target.secret_file("user-password").parent)
        routes |= {"login": login_route(target), "mail": mail_route(target), "secrets": secrets}
    return Spec(
        run, str(folder), paths, target.instances(), book=book, services=services, tidy=not target.ours, **routes
    )


def _routes(services: Services, redis_wait: bool) -> dict[str, Any]:
    routes: dict[str, Any] = {}
    if sql := services.get("postgresql"):
        user, database, tables, sslmode = map(sql.value, ("username", "dbname", "tables", "sslmode"))
        account = (sql.files["password"], user, database)
        routes["postgresql"] = PostgresqlRoute(sql.address, sql.port, *account, tables, sslmode, sql.ca_file)
    if vault := services.get("vault"):
        role, secret, token = (vault.files.get(name, "") for name in ("role_id", "secret_id", "token"))
        host, mount, curve, reads = map(vault.value, ("host", "mount", "curve", "standby_reads"))
        place = (vault.address, vault.port, vault.ca_file)
        routes["vault"] = VaultRoute(*place, role, secret, host, bool(reads), token, mount, curve)
    if cache := services.get("redis"):
        asked = services.get("sentinel", Service())
        passwords = (cache.files["password"], asked.files.get("password", ""))
        users = (cache.value("username"), asked.value("username"))
        routes["redis"] = RedisRoute(*passwords, cache.address, cache.port, asked.value("master"), redis_wait, *users)
    if route := openid_route(services):
        routes["openid"] = route
    return routes


def openid_route(services: Services) -> OpenIdRoute | None:
    """Return how the test users of a platform file log in; None without any."""
    found = services.get("identity", Service())
    if not found.value("issuer"):
        return None
    return OpenIdRoute(found.address, found.port, found.ca_file, found.value("issuer"), found.files["account"])


def login_route(target: Target) -> LoginRoute:
    """Return how a browser reaches our identity."""
    return replace(credentials.login_route(target), users=int(target.settings["zitadel"]["env"]["SEED_USERS"]))


def mail_route(target: Target) -> MailRoute | None:
    """Return how mail programs reach the mail fronts; None if mail is switched off."""
    fronts = ",".join(front.address for front in target.instances("mailfront"))
    return MailRoute(fronts, str(target.ca_file), str(target.secret_file("user-password"))) if fronts else None


def events_route(target: Target, since: float) -> EventsRoute:
    """Return how the events of a round are read; `since` is `time.time()` when it began."""
    return EventsRoute(*target.endpoint("postgresql"), str(target.secret_file("zitadel-password")), since)


def event_reads(target: Target, spec: Spec, since: float) -> list[EventRead]:
    """Return the events since then, as the event store and the consumer have them."""
    assert spec.postgresql is not None
    return read_both_sides(events_route(target, since), spec.postgresql, spec.final_read_deadline_s)


def allowed(spec: Spec, paths: list[PathSpec]) -> list[PathSpec]:
    """Return the paths whose stores the platform has, as far as its accounts allow them."""
    there = stores.written_to(spec)

    def possible(path: PathSpec, store: str) -> bool:
        return not stores.kind(store.partition("-")[0]) or (store in there and stores.of(spec, store).serves(path))

    return [path for path in paths if possible(path, store_of(path.path))]


def own_paths(spec: Spec) -> list[PathSpec]:
    """Return the paths of the user's own application. A request may always take as long as its `limit` allows."""
    own = {name: service for name, service in spec.services.items() if name.startswith(OWN_PATH)}
    limits = {name: scalars.duration(service.settings.get("limit", 0), "ms") for name, service in own.items()}
    return [PathSpec(f"{name}/read", BYSTANDER, max(LOGIN_DEADLINE, ms), limit_ms=ms) for name, ms in limits.items()]
