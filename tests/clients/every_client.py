"""`every_client.py FOLDER` makes every client of the platform send one request, each to a separate address.

A test runs it as a process. FOLDER has `ca.crt` and a file `secret`, and is only read. Clients come from the library's
registries, so a new one is tested without a change here.
"""

from __future__ import annotations

import asyncio
import contextlib
import sys
import zlib
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from typing import Any

from blinkchamber.clients.routes import MailRoute
from blinkchamber.components import COMPONENT_CLASSES
from blinkchamber.local.layout import load_values
from chaosblink import components
from chaosblink.clients import stores
from chaosblink.clients.connections import Attempt
from chaosblink.clients.final_reads import read_all_stores
from chaosblink.clients.paths import make_client
from chaosblink.clients.spec import PathSpec, Spec
from chaosblink.instances import Service
from chaosblink.observer.spec import ObserverSpec
from chaosblink.platforms import Instance, Target
from chaosblink.products.identity.login_path import login_once
from chaosblink.products.identity.route import LoginRoute
from chaosblink.products.postgresql.route import PostgresqlRoute
from chaosblink.products.redis.route import RedisRoute
from chaosblink.products.vault.route import VaultRoute
from chaosblink.system import plugins

PORT = 17480
WITHIN_S = 1.0


class Platform(Target):
    """A minimal target for clients; each server and each entrance is at `address`."""

    kind, name = "local", "recorded"
    component_classes = COMPONENT_CLASSES
    ca_file = Path()

    def __init__(self, folder: Path, address: str) -> None:
        self.state, self.ca_file, self._address = folder, folder / "ca.crt", address
        self.settings = load_values()

    def instances(self, component: str) -> list[Instance]:
        return [Instance(f"{component}-0", component, 0, self._address, PORT, "")]

    def services(self) -> dict[str, Any]:
        return {}

    def endpoint(self, _name: str) -> tuple[str, int]:
        return self._address, PORT

    def secret(self, _name: str) -> str:
        return "the-platforms"


def of_component(folder: Path, name: str, address: str) -> None:
    """Everything a component asks one of its servers."""
    target: Any = Platform(folder, address)
    asked = components.for_target(target, name)
    (instance,) = asked.instances()
    for question in (lambda: asked.role(instance), lambda: asked.healthy(instance), asked.version, asked.redundant):
        with contextlib.suppress(Exception):
            question()


def of_observer(folder: Path, name: str, address: str) -> None:
    """One question of the observer."""
    secret, instance = str(folder / "secret"), Instance(f"{name}-0", name, 0, address, PORT, "")
    files = {"redis-password": secret, "chaos-password": secret}
    spec = ObserverSpec(str(folder), [], [instance], {}, str(folder / "ca.crt"), secrets=str(folder), files=files)

    async def ask() -> None:
        asked = COMPONENT_CLASSES[name].asks(spec.known).link(instance, spec.known)
        try:
            await asyncio.wait_for(asked.reply(), WITHIN_S)
        finally:
            await asked.close()

    asyncio.run(ask())


def spec_of(folder: Path, path: str, address: str) -> Spec:
    """A workload of one path, whose every route leads to `address`."""
    ca_file, secret = str(folder / "ca.crt"), str(folder / "secret")
    return Spec(
        "run",
        str(folder),
        [PathSpec(path, 100, 1000)],
        [Instance(f"{name}-0", name, 0, address, PORT, "") for name in COMPONENT_CLASSES],
        final_read_deadline_s=0.1,
        secrets=str(folder),
        services={"http": Service(settings={"url": f"http://{address}:{PORT}/"})},
    ).using(
        PostgresqlRoute(address, PORT, secret),
        VaultRoute(address, PORT, ca_file, secret, secret),
        RedisRoute(secret, "", address, PORT),
        LoginRoute(address, PORT, ca_file, secret, secret),
        MailRoute(address, ca_file, secret, PORT, PORT, PORT),
    )


def of_path(folder: Path, path: str, address: str) -> None:
    """One operation of a workload."""

    async def operate() -> None:
        spec = spec_of(folder, path, address)
        client = make_client(spec, spec.paths[0])
        opening = asyncio.create_task(client.open())
        await asyncio.wait({opening}, timeout=WITHIN_S / 2)
        opening.cancel()
        try:
            await asyncio.wait_for(client.operate(Attempt("1", 0, 0, WITHIN_S)), WITHIN_S)
        finally:
            await client.close()

    asyncio.run(operate())


def of_final_read(folder: Path, path: str, address: str) -> None:
    """What is read of a store after recovery."""
    read_all_stores(spec_of(folder, path, address))


def of_login(folder: Path, _name: str, address: str) -> None:
    """The login of a probe."""
    login = LoginRoute.of(spec_of(folder, "login", address))
    login_once(login, WITHIN_S)


def clients(folder: Path) -> Iterator[tuple[str, str, Callable[[], None]]]:
    """Name, address and call of every client."""
    every = [*stores.installed_names(), *plugins.installed("paths")]
    kinds: list[tuple[Callable[[Path, str, str], None], list[str]]] = [
        (of_component, list(COMPONENT_CLASSES)),
        (of_observer, list(COMPONENT_CLASSES)),
        (of_path, [{"redis": "redis-1/fresh", "login": "login"}.get(name, f"{name}/fresh") for name in every]),
        (of_final_read, ["postgresql/fresh", "vault/fresh", "redis-1/fresh"]),
        (of_login, ["probe"]),
    ]
    network = zlib.crc32(bytes(folder)) % 256  # two test runs on one machine get different addresses
    number = 0
    for call, names in kinds:
        for name in names:
            number += 1
            address = f"127.62.{network}.{number}"
            yield f"{call.__name__} {name}", address, partial(call, folder, name, address)


def main(folder: Path) -> None:
    """Run every client and ignore its result, because the server records what it received."""
    for _name, _address, call in clients(folder):
        with contextlib.suppress(Exception):
            call()


if __name__ == "__main__":
    main(Path(sys.argv[1]))
