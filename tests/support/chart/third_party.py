"""Where the third-party charts are, if CHAOSBLINK_CHARTS names a folder."""

from __future__ import annotations

import os
from pathlib import Path

CHARTS = Path(os.environ.get("CHAOSBLINK_CHARTS", "/nonexistent"))
