"""Logs in to PostgreSQL as the user's own `psql` would, while `--from URL` searches for the members of a cluster.

The same login then becomes the account in the cluster's entry for a platform file.
"""

from __future__ import annotations

import getpass
from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import replace
from pathlib import Path
from typing import Any

import psycopg

from chaosblink.components.entry import CA, Url
from chaosblink.components.tls import BUNDLES
from chaosblink.discovery.members import (
    Cluster,
    Member,
    machines,
)
from chaosblink.instances import PlatformError
from chaosblink.products.postgresql import callers_settings, libpq
from chaosblink.products.postgresql.description import PostgresqlEntry
from chaosblink.products.postgresql.parameters import (
    CLIENT_CERTIFICATE,
    CRL,
    PROTECTIONS,
    SECURITY_PARAMETERS,
    as_libpq_parameters,
)
from chaosblink.products.postgresql.readings import BEGIN
from chaosblink.system.environment import CALLERS


class LibpqLogin:
    """The account that libpq would use: from the URL, its service file, its variables and its password file."""

    def __init__(self, url: Url, user: str = "") -> None:
        """`user` takes the place of the caller's own name."""
        try:
            own = as_libpq_parameters(url.options)
            usual = callers_settings.resolved(
                {key: own[key] for key in ("service", "passfile", *SECURITY_PARAMETERS) if key in own}
            )
            user = url.username or usual.get("user") or user or getpass.getuser()
            options = {key: usual[key] for key in SECURITY_PARAMETERS if key in usual} | own
            path = url.path or usual.get("dbname", "")
            self._values = PostgresqlEntry.from_url(replace(url, username=user, path=path, options=options))
        except ValueError as error:
            raise PlatformError(str(error)) from None
        self.password = self._values.pop("password", "") or usual.get("password", "")
        self._passfile, self._given = usual.get("passfile"), [host for host, _ in url.hosts]
        self._mode = self._values.get("sslmode", "verify-ca" if CA in self._values else "prefer")
        self.checks_names = self._mode == "verify-full"
        if self._mode.startswith("verify") and CA not in self._values:
            # Anybody can get a certificate from a public CA, so those count only together with the name.
            files = (CALLERS.get("SSL_CERT_FILE", ""), *(BUNDLES if self.checks_names else ()))
            if not (found := next((file for file in files if Path(file).is_file()), "")):
                raise PlatformError(f"sslmode={self._mode} needs a CA; name its file in PGSSLROOTCERT")
            self._values[CA] = found

    @contextmanager
    def reading(self, host: str, port: int, database: str = "") -> Iterator[psycopg.Connection[Any]]:
        """Yield a read-only transaction, and keep a password that has come from the password file."""
        values = self._values
        options = libpq.parameters(host, port, values["username"], database or values["dbname"], self.password)
        options |= libpq.secured(self._mode, values.get(CA, "")) | {"passfile": self._passfile}
        options |= {key: values[key] for key in (*CLIENT_CERTIFICATE, CRL, *PROTECTIONS) if key in values}
        with closing(libpq.connect_to_first_host(options, [] if host in self._given else self._given)) as link:
            self.password = link.info.password or ""
            link.execute(BEGIN)
            yield link
            link.execute("ROLLBACK")

    def cluster(self, name: str, found: list[Member], more: dict[str, Any]) -> Cluster:
        """Return the cluster of these members, with `more` keys in its entry."""
        settings = {key: value for key, value in self._values.items() if key in PostgresqlEntry.settings}
        files = {key: f"file:{Path(value).absolute()}" for key, value in self._values.items() if key not in settings}
        account = {"password": "env:PGPASSWORD" if self.password else "file:/dev/null", **files}
        entry = {**machines(found), **settings, **more, "account": account | more.get("account", {})}
        return Cluster(name, {"postgresql": entry}, {"PGPASSWORD": self.password} if self.password else {})
