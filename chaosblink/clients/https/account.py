"""The credentials with which `http_path.py` probes one URL of the user's own application (a "path").

An `Account` has the certificates, reads the secrets that may be rotated during a run, and lists every secret for
redaction. It also keeps notes, such as the session's cookies, for the process that later reads the writes back.
"""

from __future__ import annotations

import json
import ssl
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

from chaosblink.instances import Service
from chaosblink.platforms.file.path_keys import CERTIFICATE_FILE, NOTES_FILE, ROTATING_HEADERS, SECRETS_FILE
from chaosblink.platforms.file.path_service import tls_context


class _FileHeader(NamedTuple):
    """A request header whose secret is in a file, such as `Authorization` with the prefix `Bearer `."""

    name: str
    prefix: str
    file: str


class Account:
    """One path's account. The processes of a run share it through private files, which end with the run."""

    def __init__(self, service: Service) -> None:
        self._service = service
        headers_by_request = json.loads(service.value(ROTATING_HEADERS, "{}"))
        self._file_headers = {
            request: [_FileHeader(*header) for header in headers] for request, headers in headers_by_request.items()
        }
        self._latest_secrets: dict[str, str] = {}
        """The last usable content of each of those files."""
        self.trust: ssl.SSLContext = tls_context(service.ca_file, service.files.get(CERTIFICATE_FILE, ""))
        self.secrets = set(service.value(SECRETS_FILE).splitlines())
        """Every secret that the path has used, so that no quotation and no log shows one."""

    def headers_from_files(self, request_key: str) -> dict[str, str]:
        """Return a request's headers that come from files, as they are now.

        A file may be empty or missing while it is renewed. Its last usable content then stays in use.
        """
        headers = self._file_headers.get(request_key, [])
        latest = self._latest_secrets
        for header in headers:
            with suppress(OSError, UnicodeError):
                secret = Path(header.file).read_text(encoding="utf-8").strip()
                if secret and secret.isprintable():
                    latest[header.file] = secret
        self.add_secrets(latest.values())
        return {header.name: header.prefix + latest[header.file] for header in headers if header.file in latest}

    def add_secrets(self, secrets: Iterable[str]) -> None:
        """Add to the secrets that are redacted, here and in the run's other processes."""
        for secret in {*secrets} - self.secrets:
            self.secrets.add(secret)
            _append(self._service.files[SECRETS_FILE], secret)

    def note(self, key: str, value: Any) -> None:
        """Keep a part of an answer for the run's other processes. It may be secret, so no history has it."""
        if self._service.has(NOTES_FILE):
            _append(self._service.value(NOTES_FILE), json.dumps([key, value]))

    def notes(self) -> dict[str, Any]:
        """Return the latest note of each key."""
        if not self._service.has(NOTES_FILE):
            return {}
        text = Path(self._service.value(NOTES_FILE)).read_text(encoding="utf-8")
        complete_lines = text.split("\n")[:-1]
        return dict(json.loads(line) for line in complete_lines)


def _append(file: str, line: str) -> None:
    with Path(file).open("a", encoding="utf-8", errors="replace") as lines:
        lines.write(f"{line}\n")
