"""Finds HashiCorp Vault's program, which users install themselves because of its licence."""

from __future__ import annotations

import os
import shutil
import subprocess
from contextlib import suppress
from pathlib import Path
from typing import Any

from chaosblink.environment import for_tools, minimal
from chaosblink.instances import PlatformError
from chaosblink.products.vault.server import is_hashicorp

HOW_TO_GET = (
    "download it yourself (licence BUSL-1.1) from HashiCorp or with `micromamba create -p DIR -c conda-forge vault`, "
    "then put it on the PATH or add --set vault.program=DIR/bin/vault"
)
ANSWERS_WITHIN_S = 30.0
"""Seconds for `vault version`, which may have to read 400 MB from a slow disk."""


def chosen(values: dict[str, Any]) -> Path | None:
    """Return the program that the values ask for, None for OpenBao; PlatformError as in `find`."""
    return find(values["vault"].get("program", ""))[0] if is_hashicorp(values) else None


def find(path: str = "") -> tuple[Path, str]:
    """Return the program at `path` or on the PATH, and its version; PlatformError unless it is HashiCorp Vault."""
    found = shutil.which(os.path.expanduser(path) or "vault", path=for_tools()["PATH"])  # noqa: PTH111 - never raises
    if not found:
        place = f"at {path!r}" if path else "on the PATH"
        raise PlatformError(f"HashiCorp Vault's program is not {place}: {HOW_TO_GET}")
    version = b""
    with suppress(OSError, subprocess.SubprocessError):
        version = subprocess.check_output(
            [found, "version"],
            env=minimal(HOME="/"),
            stdin=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            timeout=ANSWERS_WITHIN_S,
        )
    if not version.startswith(b"Vault v"):  # OpenBao is often installed under this name
        raise PlatformError(f"`{found} version` does not name HashiCorp Vault: {HOW_TO_GET}")
    return Path(found).resolve(), version.split()[1].decode(errors="replace").strip("v,")
