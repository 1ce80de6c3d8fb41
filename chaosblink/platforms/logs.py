"""Makes the log of a user's server fit for a run's folder: bounded, and without the secrets that the run knows."""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator
from contextlib import suppress
from typing import Any

from chaosblink.instances import Services
from chaosblink.platforms import _rotation
from chaosblink.platforms.redaction import without_secrets

READ = 8_000_000
"""The most bytes that are fetched of one server's log in one round."""
KEPT = 500_000
"""The most characters that are kept of them: half from the beginning, where the fault is, and half from the end."""


def cleaned(log: str, secrets: Iterable[str]) -> str:
    """Return what may be kept of a log. It is cut only between lines, because half a secret would not be found."""
    if len(log) > KEPT:
        first, last = log[: KEPT // 2].rpartition("\n")[0], log[-KEPT // 2 :].partition("\n")[2]
        complete = last.rpartition("\n")[0]  # READ may have cut the last line
        log = f"{first}\n[chaosblink: this log is too long, so parts are left out]\n{complete}"
    return log.strip() and without_secrets(log.rstrip(), secrets) + "\n"


def secrets_of(services: Services) -> Iterator[str]:
    """Yield each line of the accounts' private files, and each value of those that are JSON, as headers are."""
    present = [service.value(name) for service in services.values() for name in service.files]
    files = [file for service in services.values() for file in service.files.values()]
    for content in dict.fromkeys([*present, *(each for file in files for each in _rotation.other_values(file))]):
        yield from (line for line in content.splitlines() if not line.startswith("-----"))
        with suppress(ValueError):
            yield from _values(json.loads(content))


def _values(content: Any) -> Iterator[str]:
    if isinstance(content, str):
        yield from (content, content.rpartition(" ")[2], content.partition("=")[2].strip("="))  # `Token X`, `session=X`
    elif isinstance(content, dict | list):
        for each in content.values() if isinstance(content, dict) else content:
            yield from _values(each)
