"""Finds the Secrets and keys with which clients can log in to a server. It uses names, never a Secret's values."""

from __future__ import annotations

import re
from fnmatch import fnmatchcase
from pathlib import PurePosixPath
from typing import TYPE_CHECKING, Any, NamedTuple

from chaosblink.platforms.kubernetes.api import Json
from chaosblink.platforms.kubernetes.inventory_services import labels
from chaosblink.platforms.kubernetes.products import GUESSES, OTHER_KEYS, VARIABLES
from chaosblink.platforms.platform_file import IN_THE_FILE, ISSUER, KINDS, TLS

if TYPE_CHECKING:
    from chaosblink.platforms.kubernetes.inventory import Found

Entry = dict[str, Any]
Notes = dict[str, str]


class Key(NamedTuple):
    """A key of a Secret."""

    secret: str
    key: str


def proposal(found: Found, box: Json, service: str) -> tuple[Entry, Notes]:
    """Return the keys of an entry that say how to log in to the server in a container, and comments on them."""
    variables = found.product.variables.get(found.kind, VARIABLES[found.kind])
    told = {name: value for name, names in variables.items() if (value := _first(found, box, names))}
    held = {name: value for name, value in told.items() if isinstance(value, Key)}
    plain = {name: value for name, value in told.items() if isinstance(value, str)}
    secret, note = _account(found, box, held)
    entry: Entry = {"secret": secret} if secret else {}
    notes = {"secret": "; ".join(filter(None, (note, found.product.advice)))}
    wanted = [name for name in held if name in (*KINDS[found.kind].credentials, *TLS)]
    keys = {name: held[name].key if held[name].secret == secret else "/".join(held[name]) for name in wanted}
    if keys := {name: key for name, key in keys.items() if key != name}:
        entry["keys"] = keys
    if found.kind == "postgresql" and "password" in held:
        for name in (each for each in IN_THE_FILE if each not in held):
            entry[name], notes[name] = (plain[name], "") if name in plain else (GUESSES[name], "a guess")
    if found.kind == "sentinel":
        entry["master"] = plain.get("master") or found.product.master or "mymaster"
        notes["master"] = "" if "master" in plain else "a guess: `chaosblink check` names the right one"
    if found.kind == "identity":
        entry["issuer"], notes["issuer"] = _issuer(found, box, plain, service), "a guess: the test user's issuer"
    if "ca.crt" not in held and (found.port == 8443 or (found.kind == "vault" and "https:" in plain.get("url", ""))):
        notes["secret"] += "; add ca.crt, because the servers use TLS"
    return entry, notes


def _account(found: Found, box: Json, held: dict[str, Key]) -> tuple[str, str]:
    """Return the Secret with the account, and a comment; add the keys that it provides to `held`."""
    needed, existing = KINDS[found.kind].credentials, found.around.secrets
    if "password" in held and not found.product.secrets:
        maybe = "a guess: remove secret and keys if the Sentinels need no password"
        return held["password"].secret, maybe if found.kind == "sentinel" else ""
    name = labels(found.pods[0]).get((*found.product.installation, "")[0], "")
    patterns = [pattern.format(name=name) for pattern in found.product.secrets]
    if existing is None and patterns and "*" not in patterns[0]:
        return patterns[0], "a guess: you may not list Secrets"
    own = f"chaosblink-{found.kind}"
    loaded = [each["secretRef"]["name"] for each in box.get("envFrom") or [] if "secretRef" in each]
    for pattern in (*patterns, own, *(loaded if found.kind in ("postgresql", "redis") else ())):
        fitting = {
            each: _keys(each, keys, needed) for each, keys in (existing or {}).items() if fnmatchcase(each, pattern)
        }
        fitting = {each: keys for each, keys in fitting.items() if set(needed) - set(IN_THE_FILE) <= set(keys)}
        if ranked := sorted(fitting, key=lambda each: (-len(fitting[each]), each)):
            held |= fitting[ranked[0]]
            if len(ranked) > 1:
                return ranked[0], f"a guess: there is also {', '.join(ranked[1:])}"
            return ranked[0], "a guess: the servers load it" if pattern in loaded else ""
    if "password" in held:
        return held["password"].secret, ""
    if found.kind == "sentinel" or (found.kind == "redis" and found.product.name):
        return "", ""
    remove = ", or remove this line if there is none" if found.kind == "redis" else ""
    return own, f"a Secret with {', '.join((*needed, *found.product.account))}: create it, or name yours{remove}"


def _keys(secret: str, keys: list[str], needed: tuple[str, ...]) -> dict[str, Key]:
    found = {name: [key for key in (name, *OTHER_KEYS.get(name, ())) if key in keys] for name in needed}
    return {name: Key(secret, fitting[0]) for name, fitting in found.items() if fitting}


def _first(found: Found, box: Json, names: tuple[str, ...]) -> Key | str | None:
    """Return the source of the first of these variables that a container has: a Secret's key, or plain text."""
    given = {each["name"]: each for each in box.get("env") or []}
    for name in names:
        if source := (given.get(name, {}).get("valueFrom") or {}).get("secretKeyRef"):
            return Key(source["name"], source["key"])
        if (value := given.get(name, {}).get("value")) and "$(" not in value:
            return _mounted(found.pods[0], box, PurePosixPath(value)) or str(value)
        for loaded in (each for each in box.get("envFrom") or [] if "secretRef" in each):
            secret, key = loaded["secretRef"]["name"], name.removeprefix(loaded.get("prefix", ""))
            if key in (found.around.secrets or {}).get(secret, []):
                return Key(secret, key)
    return None


def _mounted(pod: Json, box: Json, file: PurePosixPath) -> Key | None:
    """Return the Secret's key that a container sees as this file."""
    volumes = {each["name"]: each for each in pod["spec"].get("volumes") or []}
    mounts = [each for each in box.get("volumeMounts") or [] if file.is_relative_to(each["mountPath"])]
    if not mounts:
        return None
    mount = max(mounts, key=lambda each: len(each["mountPath"]))
    inside, volume = str(mount.get("subPath", "") / file.relative_to(mount["mountPath"])), volumes[mount["name"]]
    sources = [each["secret"] for each in (volume, *volume.get("projected", {}).get("sources", [])) if "secret" in each]
    for source in sources:
        keys = [item["key"] for item in source["items"] if item["path"] == inside] if source.get("items") else [inside]
        if keys:
            return Key(source.get("secretName") or source["name"], keys[0])
    return None


def _issuer(found: Found, box: Json, plain: dict[str, str], service: str) -> str:
    """Return the likely public URL: from a variable, from the probe's Host header, or else the Service's own."""
    headers = box.get("readinessProbe", {}).get("httpGet", {}).get("httpHeaders") or []
    host = plain.get("url") or next((each["value"] for each in headers if each["name"] == "Host"), "")
    name, _, port = service.partition(":")
    inside = f"{'https' if found.port == 8443 else 'http'}://{name or 'service'}.{found.namespace}.svc:{port or 80}"
    base = (host if "://" in host else f"https://{host}").rstrip("/")
    path = f"/{plain.get('path', '').strip('/')}".rstrip("/")
    own = found.product.issuer_path.format(realm=min(_imported_realms(found, box), default="master"))
    issuer = f"{base.removesuffix(path)}{path}{own}"
    return issuer if host and re.fullmatch(ISSUER, issuer) else f"{inside}{path}{own}"


def _imported_realms(found: Found, box: Json) -> set[str]:
    """Return the realms, besides `master`, whose files the pod's definition names in the folder for imports."""
    volumes = {each["name"]: each for each in found.pods[0]["spec"].get("volumes") or []}
    files = []
    for mount in box.get("volumeMounts") or []:
        place, volume = PurePosixPath(mount["mountPath"]), volumes.get(mount["name"], {})
        items = (volume.get("configMap") or volume.get("secret") or {}).get("items") or []
        files += [place, *(place / item["path"] for item in items)]
    names = [file.name for file in files if str(file.parent) == found.product.imports]
    return {fit[1] for name in names if (fit := re.fullmatch(r"(?a)([\w.-]+)-realm\.json", name))} - {"master"}
