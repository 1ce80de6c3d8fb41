"""Finds the client of each path by its name."""

from __future__ import annotations

from blinkchamber.clients.events import EventrelayPath
from blinkchamber.clients.mail import MailPath
from blinkchamber.clients.videoapp import VideoappPath
from chaosblink.clients import stores
from chaosblink.clients.connections import Path
from chaosblink.clients.https.own_path import HttpPath
from chaosblink.clients.spec import PathSpec, Spec
from chaosblink.history import store_of
from chaosblink.products.identity.login_path import LoginPath
from chaosblink.products.identity.openid import OpenIdPath
from chaosblink.products.postgresql.sweeper import Sweeper

PATHS: dict[str, type[Path]] = {
    "http": HttpPath,
    "login": LoginPath,
    "eventrelay": EventrelayPath,
    "dovecot": MailPath,
    "videoapp": VideoappPath,
}
"""The client of each path that is not a `Store`'s, by the prefix of its name."""


def path_of(spec: Spec, path: PathSpec, sweeper: Sweeper | None = None) -> Path:
    """Return the client of a path; ValueError when its name is unknown or its route is missing."""
    component = path.path.split("/", maxsplit=1)[0].split("-", maxsplit=1)[0]
    if component not in PATHS:
        if not stores.kind(component):
            raise ValueError(f"unknown path {path.path!r}")
        return stores.of(spec, store_of(path.path)).writer(path, sweeper)
    if component == "login" and spec.openid:
        return OpenIdPath(spec.openid)
    return PATHS[component](spec, path)  # type: ignore[call-arg]
