"""Lets our clients follow a secret or a certificate that the user replaces during a run.

Clients read a private *copy* of each secret, and `copy` is always its path. When a server refuses a login, the client
calls `reload_secret`, which reads the user's original file again. Three files may lie beside a copy:

- `.source` says where the original is.
- `.former` keeps earlier values, which must be redacted from the run's records too.
- `.user` is the copy of a password's user name, if that can change together with it.
"""

from __future__ import annotations

import json
import os
import re
import ssl
import threading
from collections.abc import Callable, Iterable
from contextlib import suppress
from pathlib import Path
from typing import Any

from chaosblink import components
from chaosblink.instances import PlatformError, Service
from chaosblink.platforms.file import urls
from chaosblink.system import redaction
from chaosblink.system.state import write_private

_CERTIFICATE_OR_KEY = re.compile("-----BEGIN (?!X509 CRL)")
"""Matches any PEM block except a revocation list."""
_USER = ".user"
"""The ending of the user name's copy."""


def note_source(copy: str, source: str, directory: str, url_of: str = "") -> None:
    """Remember a secret's `source` if that is a file, as in `file:PATH`; a relative path begins at `directory`.

    With `url_of`, the name of a product, the file holds a connection URL, and the secret is the password in it.
    """
    if source.startswith("file:"):
        write_private(Path(f"{copy}.source"), json.dumps([source, directory, url_of]).encode())


def reload_secret(copy: str, refused: str, cleaned: Callable[[str], str] = str) -> str:
    """Return the secret to try in place of a refused one, and give it to later clients; empty if there is none.

    `cleaned` turns the original's text into the secret, for example by stripping it.
    """
    latest = cleaned(_read_original(copy))
    if not latest or latest == refused:
        return ""
    if not copy.endswith(_USER):
        redaction.remember_secret(latest)  # keeps it out of all output
    with suppress(OSError):  # the run has ended, and removed its secrets
        _replace_copy(copy, latest)
    return latest


def note_user(copy: str, name: str, source: str, directory: str, url_of: str = "") -> None:
    """Remember where the user of a password came from, if that is a file which still has this name."""
    user_copy = copy + _USER
    note_source(user_copy, source, directory, url_of)
    if name and _read_original(user_copy) == name:
        write_private(Path(user_copy), name.encode())


def current_user(copy: str) -> str:
    """Return the user that goes with a password's copy; empty unless it is renewed from a file."""
    try:
        return Path(copy + _USER).read_text(encoding="utf-8") if copy else ""
    except FileNotFoundError:
        return ""


def reload_user(copy: str, refused: str) -> str:
    """Return the user to try in place of a refused one, as `reload_secret` does."""
    return reload_secret(copy + _USER, refused) if current_user(copy) else ""


def has_source_file(copy: str) -> bool:
    """Return whether a private copy is renewed from its source."""
    return Path(f"{copy}.source").exists()


def renew_certificates(service: Service) -> None:
    """Update a service's copies of its certificates from their originals, for the connections that follow.

    An original that is half written is ignored until a later call.
    """
    current = {copy: Path(copy).read_text(encoding="utf-8") for copy in service.files.values()}
    followed = [copy for copy, text in current.items() if _CERTIFICATE_OR_KEY.search(text) and has_source_file(copy)]
    originals = {copy: _read_original(copy) for copy in followed}

    latest_ca = originals.pop(service.ca_file, "")
    if latest_ca not in current.get(service.ca_file, ""):
        with suppress(ssl.SSLError):
            ssl.create_default_context(cadata=latest_ca.encode("ascii", "ignore").decode())  # raises if incomplete
            # The old CA stays trusted, as in an application that has loaded it.
            _replace_copy(service.ca_file, f"{current[service.ca_file]}\n{latest_ca}")

    new_by_old_text = {current[copy]: text for copy, text in originals.items() if text != current[copy]}
    if not new_by_old_text or not _keys_match_certificates(originals.values()):
        return
    # Replace the texts inside every copy, because a product may also keep a certificate and its key in one file.
    for copy in current.keys() - {service.ca_file}:
        updated = current[copy]
        for old, new in new_by_old_text.items():
            updated = updated.replace(old, new)
        if updated != current[copy]:
            _replace_copy(copy, updated)


def _keys_match_certificates(files: Iterable[str]) -> bool:
    """Return whether these PEM files are complete, and each key has its certificate."""
    from cryptography import x509  # slow to import, and every client imports this module
    from cryptography.hazmat.primitives.serialization import load_pem_private_key

    keys, certified = [], []
    try:
        for pem in map(str.encode, files):
            has_key = b"PRIVATE KEY" in pem
            if has_key:
                keys.append(load_pem_private_key(pem, password=None).public_key())
            if not has_key or b"CERTIFICATE" in pem:  # a file with neither is incomplete, and raises here
                certified.append(x509.load_pem_x509_certificate(pem).public_key())
    except (TypeError, ValueError):
        return False
    return all(key in certified for key in keys)


def _replace_copy(copy: str, latest: str) -> None:
    """Replace a copy atomically, and keep its former value."""
    if (former := Path(copy).read_text(encoding="utf-8")) != latest:
        with open(f"{copy}.former", "a", encoding="utf-8", opener=_open_private) as file:
            file.write(f"{former}\n")
        draft = Path(f"{copy}.{threading.get_native_id()}")
        write_private(draft, latest.encode())
        draft.replace(copy)


def former_and_latest_values(copy: str) -> list[str]:
    """Return a secret's former values, and the one that its source has now."""
    former_file = Path(f"{copy}.former")
    latest = _read_original(copy)
    former = former_file.read_text(encoding="utf-8") if former_file.exists() else ""
    return [text for text in (latest, former) if text]


def _read_original(copy: str) -> str:
    """Return what a copy's original holds now; empty if it has none, or if that cannot be read."""
    if not copy:
        return ""
    try:
        source, directory, url_of = json.loads(Path(f"{copy}.source").read_text(encoding="utf-8"))
        if not url_of:
            return urls.read_source(source, directory)
        if copy.endswith(_USER):
            return urls.read_url(components.SERVER_CLASSES[url_of].entry, source, directory).username
        entry: dict[str, Any] = {urls.FROM_URL: source, "directory": directory}
        return urls.password_values(components.SERVER_CLASSES[url_of].entry, entry)["password"]
    except (OSError, ValueError, PlatformError):  # it has no file, or that is being written
        return ""


def _open_private(path: str, flags: int) -> int:
    """Open a file so that only we can read it."""
    return os.open(path, flags, 0o600)
