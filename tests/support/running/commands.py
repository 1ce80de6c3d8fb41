"""The command line of a running BlinkChamber."""

from __future__ import annotations

import json
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

CHAOSBLINK = str(Path(sys.executable).parent / "chaosblink")
Cli = Callable[..., subprocess.CompletedProcess[str]]
SMALL = "monitoring.enabled=false,backup.enabled=false,mail.enabled=false,storage.enabled=false"


def verdicts(stdout: str) -> dict[str, str]:
    """Return the result of every verdict in the run whose report the command named."""
    page = next(line.removeprefix("report: ") for line in stdout.splitlines() if line.startswith("report: "))
    return {one["promise"]: one["verdict"] for one in json.loads((Path(page).parent / "verdicts.json").read_text())}
