"""Finds HashiCorp Vault's program, which users install themselves because of its licence."""

from __future__ import annotations

from pathlib import Path
from typing import Any

from blinkchamber.chart.programs import Program
from blinkchamber.components.vault import is_hashicorp

HOW_TO_GET = (
    "download it yourself (licence BUSL-1.1) from HashiCorp or with `micromamba create -p DIR -c conda-forge vault`, "
    "then put it on the PATH or add --set vault.program=DIR/bin/vault"
)
find = Program("HashiCorp Vault", "vault", "version", rb"Vault v([^\s,]*)", HOW_TO_GET).find
"""Refuses OpenBao, which is often installed under the same name."""


def chosen(values: dict[str, Any]) -> Path | None:
    """Return the program that the values ask for, None for OpenBao; PlatformError as in `find`."""
    return find(values["vault"].get("program", ""))[0] if is_hashicorp(values) else None
