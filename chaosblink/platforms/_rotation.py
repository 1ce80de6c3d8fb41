"""Reads a secret's file again after a refused login, because the user may replace it during a run.

Clients read a private copy of each secret. Beside it, one file says where the secret came from, and another keeps its
former values, which must stay out of the recording too.
"""

from __future__ import annotations

import json
import os
import threading
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any

from chaosblink import components
from chaosblink.instances import PlatformError
from chaosblink.platforms import urls
from chaosblink.state import write_private


def note_source(copy: str, source: str, directory: str, url_of: str = "") -> None:
    """Remember where a secret came from if that is a file. With `url_of`, it is the password in that product's URL."""
    if source.startswith("file:"):
        write_private(Path(f"{copy}.source"), json.dumps([source, directory, url_of]).encode())


def renewed(copy: str, refused: str, cleaned: Callable[[str], str] = str) -> str:
    """Return the secret to try in place of a refused one, and give it to later clients; empty if there is none."""
    if not (latest := cleaned(_latest(copy))) or latest == refused:
        return ""
    with suppress(OSError):  # the run has ended, and removed its secrets
        if (former := Path(copy).read_text(encoding="utf-8")) != latest:
            with open(f"{copy}.former", "a", encoding="utf-8", opener=_private) as file:
                file.write(f"{former}\n")
            write_private(draft := Path(f"{copy}.{threading.get_native_id()}"), latest.encode())
            draft.replace(copy)
    return latest


def other_values(copy: str) -> list[str]:
    """Return a secret's former values, and the one that its source has now."""
    former = Path(f"{copy}.former")
    return [*filter(None, (_latest(copy), former.read_text(encoding="utf-8") if former.exists() else ""))]


def _latest(copy: str) -> str:
    if not copy:
        return ""
    try:
        source, directory, url_of = json.loads(Path(f"{copy}.source").read_text(encoding="utf-8"))
        if not url_of:
            return urls.value_of(source, directory)
        entry: dict[str, Any] = {urls.FROM_URL: source, "directory": directory}
        return urls.password(components.KNOWN[url_of].entry, entry)["password"]
    except (OSError, ValueError, PlatformError):  # it has no file, or that is being written
        return ""


def _private(path: str, flags: int) -> int:
    return os.open(path, flags, 0o600)
