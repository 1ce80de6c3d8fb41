"""What the terminal prints for a broken run."""

import io
from dataclasses import replace

from rich.console import Console

from chaosblink.report.cells import Cell
from chaosblink.report.overview.fault_row import FaultRow
from chaosblink.report.overview.summary import Summary
from chaosblink.report.terminal import print_summary

WRITES = Cell("up to 4 s", "6 s", "pass", {"promised": 6000, "judged": 4000}, figure="4 s", limit="6 s")
LOGINS = Cell(
    "none", "6 s", "pass", {"promised": 6000, "judged": 0, "down": 0, "never_back": 0, "slowest": 300}, limit="6 s"
)
DATA = Cell("none", "none", "pass")
FAULT = FaultRow("cut", "The master of a Redis set hands over", "pass", 9, 9, 1, WRITES, LOGINS, DATA, [])


def printed(**changes):
    told = io.StringIO()
    summary = Summary("BROKEN", "", 0, 0, 1, 0, "1 s", "local", "abc", "", [replace(FAULT, **changes)], [], {})
    print_summary(summary, Console(file=told, width=80))
    return [line.rstrip() for line in told.getvalue().splitlines()]
