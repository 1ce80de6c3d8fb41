"""PostgreSQL's scripts parse the output of programs correctly in any locale of the container."""

from __future__ import annotations

import os
import subprocess
from pathlib import Path

from blinkchamber.locations import CHART

FILES = CHART / "files" / "postgresql"
PG_CONTROLDATA = """#!/bin/sh
if [ "$LC_ALL" = C ]; then echo "Database system identifier:           7365"
else echo "Datenbanksystemidentifikation:        7365"; fi
"""


def run(tmp_path: Path, script: str) -> str:
    """Run a line that uses the scripts' functions in a German locale, and return its output."""
    programs = tmp_path / "bin"
    programs.mkdir()
    (programs / "pg_controldata").write_text(PG_CONTROLDATA)
    (programs / "pg_controldata").chmod(0o755)
    variables = {
        "ADDRESS": "127.0.0.1",
        "DATA": str(tmp_path),
        "INSTANCE": "postgresql-0",
        "LANGUAGE": "de",
        "LC_ALL": "C.UTF-8",
        "PATH": os.environ["PATH"],
        "PEERS": "postgresql-0=127.0.0.1 postgresql-1=127.0.0.1",
        "PG_BIN": str(programs),
        "PG_PORT": "1",  # nothing listens there
    }
    parts = " ".join(f"source {FILES}/{part}.sh;" for part in ("settings", "peers", "rejoin", "guard"))
    done = subprocess.run(
        ["bash", "-c", f"{parts} {script}"], env=variables, capture_output=True, text=True, check=True
    )
    return done.stdout.strip()


def test_a_standby_recognises_its_own_cluster(tmp_path: Path) -> None:
    assert run(tmp_path, "system_identifier") == "7365"


def test_a_peer_whose_server_is_down_is_reachable(tmp_path: Path) -> None:
    """Otherwise a primary whose standbys are stopped would consider itself isolated and fence itself."""
    assert run(tmp_path, "reachable postgresql-1 && echo yes") == "yes"
