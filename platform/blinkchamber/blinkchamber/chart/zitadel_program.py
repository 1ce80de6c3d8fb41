"""Finds ZITADEL's program, which users download themselves."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
from contextlib import suppress
from pathlib import Path
from typing import Any

from chaosblink.environment import for_tools, minimal
from chaosblink.instances import PlatformError
from chaosblink.products.identity.server import runs_program

HOW_TO_GET = "download a release of version 4 (docs/guides/zitadel.md), and name the file `zitadel` in it"
ANSWERS_WITHIN_S = 30.0
"""Seconds for `zitadel --version`, which may have to read 200 MB from a slow disk."""


def chosen(values: dict[str, Any]) -> Path | None:
    """Return the program that the values name, None for the stand-in; PlatformError if it cannot be used."""
    if not runs_program(values):
        return None
    refuse_unfit(values)
    return find(values["zitadel"]["program"])


def refuse_unfit(values: dict[str, Any]) -> None:
    """Raise PlatformError for values with which ZITADEL itself cannot work."""
    if not runs_program(values):
        return
    if values["tls"]["everywhere"]:
        raise PlatformError("zitadel.program needs tls.everywhere=false, because ZITADEL is set up without TLS")
    if not values["zitadel"]["generatedIds"]:
        raise PlatformError("zitadel.program needs zitadel.generatedIds=true, because ZITADEL has no fixed client ids")


def find(path: str) -> Path:
    """Return the program at `path`, or of that name on the PATH; PlatformError unless it is ZITADEL."""
    found = shutil.which(os.path.expanduser(path), path=for_tools()["PATH"])  # noqa: PTH111 - never raises
    if not found:
        raise PlatformError(f"ZITADEL's program is not at {path!r}: {HOW_TO_GET}")
    said = b""
    with suppress(OSError, subprocess.SubprocessError):
        said = subprocess.check_output(
            [found, "--version"],
            env=minimal(HOME="/"),
            stdin=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            timeout=ANSWERS_WITHIN_S,
        )
    if not re.match(rb"zitadel version \S", said):
        raise PlatformError(f"`{found} --version` does not name ZITADEL: {HOW_TO_GET}")
    return Path(found).resolve()
