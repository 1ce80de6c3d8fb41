"""The credentials of one HTTP path of a user's application: certificates, rotating secrets, and its session."""

from __future__ import annotations

import json
import ssl
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from typing import Any

from chaosblink.instances import Service
from chaosblink.platforms.file.path_keys import CERTIFICATE, NOTES, RENEWED, SECRETS, tls_context


class Account:
    """One path's account. The processes of a run share it through private files, which end with the run."""

    def __init__(self, service: Service) -> None:
        self._service = service
        self._files: dict[str, list[tuple[str, str, str]]] = json.loads(service.value(RENEWED, "{}"))
        """By request: each header that comes from a file, as its name, the text before the secret, and that file."""
        self._latest: dict[str, str] = {}
        self.trust: ssl.SSLContext = tls_context(service.ca_file, service.files.get(CERTIFICATE, ""))
        self.secrets = set(service.value(SECRETS).splitlines())
        """Every secret that the path has used, so that no quotation and no log shows one."""

    def from_files(self, request: str) -> dict[str, str]:
        """Return a request's headers that come from files, as they are now. A file may be empty while it is renewed."""
        named = self._files.get(request, [])
        for _, _, file in named:
            with suppress(OSError, UnicodeError):
                if (secret := Path(file).read_text(encoding="utf-8").strip()) and secret.isprintable():
                    self._latest[file] = secret
        self.hide(self._latest.values())
        return {header: before + self._latest[file] for header, before, file in named if file in self._latest}

    def hide(self, secrets: Iterable[str]) -> None:
        """Add to the known secrets."""
        for secret in {*secrets} - self.secrets:
            self.secrets.add(secret)
            _append(self._service.files[SECRETS], secret)

    def note(self, key: str, value: Any) -> None:
        """Keep a part of an answer for the run's other processes. It may be secret, so no history has it."""
        if self._service.has(NOTES):
            _append(self._service.value(NOTES), json.dumps([key, value]))

    def notes(self) -> dict[str, Any]:
        """Return the latest note of each key."""
        if not self._service.has(NOTES):
            return {}
        return dict(map(json.loads, Path(self._service.value(NOTES)).read_text(encoding="utf-8").split("\n")[:-1]))


def _append(file: str, line: str) -> None:
    with Path(file).open("a", encoding="utf-8", errors="replace") as lines:
        lines.write(f"{line}\n")
