"""Where BlinkChamber's files are. Only the whole product has them, beside the engine's data."""

from __future__ import annotations

from chaosblink.system.locations import PLATFORM_FOLDER, ROOT

CHART = PLATFORM_FOLDER / "chart"
SUITES = ROOT / "suites"
SCRIPTS = ROOT / "scripts"
