"""Finds ZITADEL's program, which users download themselves."""

from __future__ import annotations

from pathlib import Path
from typing import Any

from blinkchamber.chart.programs import Program
from blinkchamber.components.identity import runs_program
from chaosblink.instances import PlatformError

HOW_TO_GET = "download a release of version 4 (docs/guides/zitadel.md), and name the file `zitadel` in it"
PROGRAM = Program("ZITADEL", "zitadel", "--version", rb"zitadel version (\S+)", HOW_TO_GET)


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
    return PROGRAM.find(path)[0]
