"""Chooses between HashiCorp Vault and OpenBao for a new platform, and finds Vault's program.

The chart's values decide. `vault.program` names an executable. `vault.product=vault` takes the one on the PATH, if
there is one. Otherwise Vault is downloaded, unless `vault.product=openbao`.
"""

from __future__ import annotations

import platform
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any

from blinkchamber.chart import vault_download
from blinkchamber.chart.programs import Program
from chaosblink.instances import PlatformError

HOW_TO_GET = (
    "download it yourself (licence BUSL-1.1) from HashiCorp or conda-forge, and name it with --set vault.program=PATH"
)
PROGRAM = Program(
    "HashiCorp Vault", name="vault", argument="version", pattern=rb"Vault v([^\s,]*)", how_to_get=HOW_TO_GET
)
find = PROGRAM.find


def choose(values: dict[str, Any], progress: Callable[[str], None] = lambda _: None) -> Path | None:
    vault = values["vault"]
    product = vault.get("product")
    if product == "openbao" or not (product or vault.get("enabled", True)):
        return None
    if vault.get("program"):
        return _for_linux(vault["program"])
    if product == "vault":
        with suppress(PlatformError):
            return _for_linux()
    try:
        program = _for_linux(str(vault_download.fetch(progress)))
    except PlatformError as error:
        reason = str(error).removesuffix(f": {HOW_TO_GET}")  # the advice comes once, below
        problem = f"HashiCorp Vault cannot be fetched ({reason})"
        raise PlatformError(f"{problem}: {HOW_TO_GET}, or test OpenBao with --set vault.product=openbao") from None
    progress(
        f"HashiCorp Vault {vault_download.VERSION}, licence BUSL-1.1; --set vault.product=openbao runs OpenBao instead"
    )
    return program


def _for_linux(path: str = "") -> Path:
    """Return the program at `path` or on the PATH. Another system only puts it into an image, and cannot run it."""
    if platform.system() == "Linux":
        return find(path)[0]
    program = PROGRAM.locate(path)
    with suppress(OSError), program.open("rb") as file:
        if file.read(4) == b"\x7fELF":
            return program.resolve()
    raise PlatformError(f"{program} is no program for Linux: {HOW_TO_GET}")
