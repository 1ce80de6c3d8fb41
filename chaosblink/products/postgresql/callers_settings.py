"""Asks libpq which connection parameters it would take from the user's PG* variables and service file.

With them, our clients can reach a server, and protect the password, as the user's own `psql` would. libpq has no call
that only resolves its settings. So we start a connection with one invalid parameter, which fails before it opens a
socket, and read the other parameters from it.
"""

from __future__ import annotations

import os
from collections.abc import Mapping

from psycopg import pq
from psycopg.conninfo import make_conninfo

from chaosblink.products.postgresql import libpq
from chaosblink.system.environment import CALLERS

_STOP = "target_session_attrs"
"""libpq refuses a wrong value for it after it has read and checked its settings, and before it opens a socket."""
_UNSET = "(not set)"
"""Keeps libpq from guessing a user and a database."""


def resolved(written: Mapping[str, str]) -> dict[str, str]:
    """Return libpq's parameters that differ from its defaults; ValueError if libpq refuses them.

    `written` comes before the service file, and that before the variables. PQconndefaults would hide a missing service.
    """
    callers = {"PGUSER": _UNSET, "PGDATABASE": _UNSET}
    callers |= {name: value for name, value in CALLERS.items() if name.startswith("PG") and value}
    with libpq.own_settings():
        os.environ.update(callers)
        try:
            link = pq.PGconn.connect_start(os.fsencode(make_conninfo("", **written, **{_STOP: "never"})))
        finally:
            for name in callers:
                os.environ.pop(name, None)
    try:
        if _STOP not in (error := " ".join(link.error_message.decode(errors="replace").split())):
            raise ValueError(f"libpq refuses its settings ({error}); correct the URL, the service file or PG*")
        chosen = (each for each in link.info if each.val and each.val != each.compiled)
        parameters = {each.keyword.decode(): os.fsdecode(each.val or b"") for each in chosen}
    finally:
        link.finish()
    return {name: value for name, value in parameters.items() if name != _STOP and value != _UNSET}
