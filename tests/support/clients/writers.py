"""PostgreSQL's writers, and a wait for their success."""

from __future__ import annotations

import sys
from pathlib import Path

from chaosblink.system.child_process import ChildProcess
from chaosblink.waiting import until

WITHIN = 60


def writers(spec):
    folder = Path(spec.folder)
    command = [sys.executable, "-m", "chaosblink.clients", str(spec.write(folder / "spec.json"))]
    return ChildProcess("writers", command, folder / "log")


def succeed(clients, paths):
    had = {path.path: clients.succeeded(path.path) for path in paths}
    until(lambda: all(clients.succeeded(path) > had[path] + 2 for path in had), WITHIN, "every path works", 0.05)
