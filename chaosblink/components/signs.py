"""What `chaosblink describe` knows about a product, wherever it runs. Each `Server` returns it from `signs`."""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import dataclass, field
from pathlib import PurePosixPath
from typing import Any, NamedTuple

from chaosblink import components
from chaosblink.components.server import Server

Variables = Mapping[str, tuple[str, ...]]
"""For each value that a client needs, the variables of the server's container that may hold it or name its file."""
NAME, INSTANCE, COMPONENT = (f"app.kubernetes.io/{key}" for key in ("name", "instance", "component"))
IN_FRONT = re.compile("pool|bouncer|proxy|exporter|pgcat|odyssey")
"""Containers with these names or images listen on a server's port, but are not servers."""


@dataclass(frozen=True, slots=True)
class Installer:
    """A chart, an operator or an image that installs servers."""

    name: str
    marks: str
    """A selector for the pods of all its installations; empty if labels do not tell."""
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
    """Replaces `Signs.variables` for a kind."""
    settings: dict[str, str] = field(default_factory=dict)
    """Its usual values of an entry's settings, where they are not the defaults."""
    account: tuple[str, ...] = ()
    """Further values that the account needs."""
    login_page: str = ""
    """A selector for the pods of its login page; they share the first label of `installation` with the servers."""
    advice: str = ""
    """A comment on the account."""
    waits_s: int = 0
    """How long its default settings wait before a failover, if that leaves no room within the usual bound."""
    pattern: str = ""
    """Recognizes it without labels: in a container's image, its command or the name of one of its variables."""


UNKNOWN_INSTALLER = Installer("", "", ())
"""Stands for servers that were installed in any other way."""


@dataclass(frozen=True, slots=True)
class ContainerFacts:
    """What `describe` has found in a server's container."""

    product: Installer
    port: int
    plain: Mapping[str, str]
    """The values of `Signs.variables` that the container has as text."""
    held: Collection[str]
    """The names of the account's values whose source is known."""
    service: str = ""
    """The host and port by which clients reach it."""
    probed_host: str = ""
    """The Host header of its health check."""
    files: tuple[PurePosixPath, ...] = ()
    """The files that are mounted into it."""


class Guess(NamedTuple):
    """A value for an entry, and a comment if it is not certain."""

    value: str
    comment: str = ""


ASKS_WITHIN_S = 3.0
"""Seconds for which `describe` waits for an answer."""


@dataclass(frozen=True, slots=True)
class Door:
    """A port of a container as this machine reaches it, and what the container offers to log in there."""

    address: str
    port: int
    secrets: Mapping[str, str] = field(default_factory=dict, repr=False)
    """The possible passwords by their sources, such as `container:VARIABLE`."""
    variables: Mapping[str, str] = field(default_factory=dict, repr=False)
    commands: str = field(default="", repr=False)
    """The command line of each of its processes."""
    read: Callable[[str], str] = lambda _path: ""
    """Returns a file of the container; nothing if it cannot be read."""


@dataclass(frozen=True, slots=True)
class Told:
    """What a server has told `describe` about itself."""

    kind: str
    answered: bool = True
    """False if its kind is only a guess from its container."""
    cluster: str = ""
    """What all members of one cluster share; empty if it is not known."""
    identity: str = ""
    leads: bool = False
    """Whether it takes writes."""
    own_port: int = 0
    """The server's port, if a pooler may have passed the question on."""
    account: Mapping[str, str] = field(default_factory=dict)
    """The source of each value with which the login has worked."""
    lacks: Mapping[str, str] = field(default_factory=dict)
    """Why the user must supply a value of the account, by its name."""
    settings: Mapping[str, Guess] = field(default_factory=dict)
    waits_s: int = 0
    """How long it waits before a failover."""
    waiter: str = ""
    """The program that waits, if it is not the server."""
    unsupported: str = ""
    outsider: str = ""
    """Why it is no member, although it speaks the protocol."""
    note: str = ""
    """What the user must do for this server."""
    line: str = ""
    """A line that the user may add to the entry."""
    facts: Mapping[str, Any] = field(default_factory=dict)
    """Whatever `Signs.among` needs."""


@dataclass(frozen=True, slots=True)
class Members:
    """Where the servers' own view of their cluster differs from the platform file."""

    unlisted: list[str] = field(default_factory=list)
    """The members that the file does not name."""
    problems: list[str] = field(default_factory=list)
    may_pass: bool = False
    """Whether the servers may only need a few seconds to find each other."""
    unknown: str = ""
    """Why they did not tell."""


@dataclass(frozen=True)
class Signs:
    """How to recognize a product's servers and their account. A subclass proposes the product's own settings."""

    ports: tuple[int, ...] = ()
    port_names: tuple[str, ...] = ()
    """Names by which a server is recognized on another port."""
    images: str = ""
    """A pattern for the name of its images, without registry and tag."""
    commands: str = ""
    """A pattern for its command line, which decides if products share an image."""
    variables: Variables = field(default_factory=dict)
    other_keys: Variables = field(default_factory=dict)
    """Other names of an account's values in the Secrets of `products`."""
    products: tuple[Installer, ...] = ()
    pooler: str = ""
    """The kind of server that may stand in front of it."""
    pooler_ports: tuple[int, ...] = ()
    if_service_leads_to_all: str = ""
    """The comment on such a service, if followers do not pass writes on."""
    loads_its_account: bool = False
    """Whether the secrets in a server's environment are likely to be those of its clients."""
    usually_has_no_account: bool = False
    password_options: tuple[str, ...] = ()
    """The options of its command that may hold the clients' password."""

    def ask(self, door: Door) -> Told | None:  # noqa: ARG002
        """Return what answers at a container's port; None if it is no such server, or if this kind is not asked."""
        return None

    def among(self, told: Told, others: Mapping[str, list[Told]]) -> Told:  # noqa: ARG002
        """Complete a server's answer from those of the chosen servers, by kind."""
        return told

    def unsupported(self, servers: Server) -> str:  # noqa: ARG002
        """Return why the mode of a platform's servers cannot be tested; empty if it can."""
        return ""

    def members(self, servers: Server) -> Members:  # noqa: ARG002
        """Ask a platform's servers, which are all in service, who belongs to their cluster."""
        return Members()

    def settings(self, seen: ContainerFacts) -> dict[str, Guess]:  # noqa: ARG002
        """Propose the entry's own settings."""
        return {}

    def uses_tls(self, seen: ContainerFacts) -> bool:  # noqa: ARG002
        """Return whether clients will need the servers' CA."""
        return False

    def injected_files(self, annotations: Mapping[str, str]) -> list[PurePosixPath]:  # noqa: ARG002
        """Return the files, each with one bare secret, that this product's agent puts into such a pod."""
        return []

    def variables_of(self, product: Installer, kind: str) -> Variables:
        """Return the variables that tell the account of a product's servers."""
        return product.variables.get(kind, self.variables)

    def product_of(self, image: str, command: str, variables: Iterable[str]) -> Installer:
        """Return what installed a container that has no labels."""
        text = "\n".join([image_name(image), command, *variables])
        return next(
            (each for each in self.products if each.pattern and re.search(each.pattern, text)), UNKNOWN_INSTALLER
        )


def every() -> dict[str, Signs]:
    """Return the signs of each kind of server that a platform file can describe."""
    return {kind: components.KNOWN[kind].signs() for kind in components.describable()}


def image_name(image: str) -> str:
    """Return an image's name without registry, tag and digest."""
    return image.partition("@")[0].rpartition("/")[2].partition(":")[0]


def kind_of(image: str, command: str, ports: Collection[int]) -> str:
    """Return the kind of server in a container; empty if it is none, or if it is a pooler, a proxy or an exporter."""
    if IN_FRONT.search(name := image_name(image)):
        return ""
    known = every()
    by_command = [kind for kind, signs in known.items() if signs.commands and re.search(signs.commands, command)]
    by_image = [kind for kind, signs in known.items() if signs.images and re.fullmatch(signs.images, name)]
    by_port = [kind for kind, signs in known.items() if set(signs.ports) & set(ports)]
    return next((kinds[0] for kinds in (by_command, by_image, by_port) if len(kinds) == 1), "")
