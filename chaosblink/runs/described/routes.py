"""Turns a platform file into the clients' settings; secrets go into private files outside the run's folder."""

from __future__ import annotations

import json
import os
from dataclasses import replace
from pathlib import Path
from typing import Any

from chaosblink.clients import spec
from chaosblink.components.tls import BY_ADDRESS, CLIENT_CERTIFICATE, TRUSTED_CA
from chaosblink.platforms.kubernetes.described import DescribedTarget, credentials, entrance
from chaosblink.platforms.local.secret_files import write_private

TABLES = "chaosblink_scratch_"
SCRATCH = {
    "postgresql": f"the tables {TABLES}ops and {TABLES}accounts",
    "redis": "the keys chaos:{run}:*",
    "vault": "the secrets below chaos/{run}",
}
"""What the clients create in each store."""


def store(kind: str) -> str:
    """Return the name of a kind's store in the history."""
    return "redis-1" if kind == "redis" else kind


def clients(target: DescribedTarget, kind: str, run: str, folder: Path) -> spec.Spec:
    """Return the settings of writers to one store, and of logins if the file has an identity."""
    paths = [path for path in spec.focus_paths(kind, 1) if not path.path.endswith("/read")]
    if kind != "redis":  # its patient writers need WAIT, which an application's account may lack
        paths += spec.patient_paths(paths)
    routes = {} if kind == "identity" else {kind: _route(target, kind)}
    if "identity" in target.parts:
        paths.append(spec.login_path())
        routes["openid"] = _route(target, "identity")
    return spec.Spec(run, str(folder), spec.paced(target, paths), target.instances(), **routes)


def _route(target: DescribedTarget, kind: str) -> Any:
    part = target.parts[kind]
    held = credentials(target.api, part)

    def file(name: str, text: str) -> str:
        write_private(target.state / f"{kind}-{name}", text.encode())
        return str(target.state / f"{kind}-{name}")

    ca = file("ca", held["ca.crt"]) if "ca.crt" in held else ""
    if kind == "identity":
        return spec.OpenIdRoute(*entrance(target.api, part), ca, part.issuer, file("account", json.dumps(held)))
    if kind == "vault":
        host = part.host or f"{part.service_name}.{part.namespace}.svc"
        route = spec.VaultRoute(*entrance(target.api, part), ca, "", "", host, standby_reads=False)
        # A client would quote a token with white space in its error.
        return replace(route, token_file=file("token", "".join(held["token"].split())), mount=part.mount)
    os.environ.update({TRUSTED_CA: ca, BY_ADDRESS: "yes"})
    password = file("password", held.get("password", ""))
    if kind == "redis":
        sentinel = target.parts["sentinel"]
        theirs = credentials(target.api, sentinel)
        own = f"{held['tls.crt']}\n{held['tls.key']}\n" if {"tls.crt", "tls.key"} <= held.keys() else ""
        os.environ[CLIENT_CERTIFICATE] = own and file("certificate", own)
        asking = spec.RedisRoute(password, file("sentinel", theirs.get("password", "")), master=sentinel.master)
        return replace(asking, username=held.get("username", ""), sentinel_username=theirs.get("username", ""))
    account = (password, held["username"], held["dbname"])
    return spec.PostgresqlRoute(*entrance(target.api, part), *account, TABLES, "" if ca else "prefer")
