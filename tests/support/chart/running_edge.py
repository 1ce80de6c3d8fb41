"""An edge as a real HAProxy on this machine, for the tests of its entrances."""

from __future__ import annotations

import os
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from blinkchamber.chart.certificates import CertificateAuthority
from blinkchamber.locations import CHART
from tests.support.chart.ports import reserved_port

FILES = CHART / "files" / "edge"
NOWHERE = "a=127.77.9.9"


@contextmanager
def running_edge(folder: Path, **variables: str) -> Iterator[dict[str, int]]:
    """Start an edge and yield the port of each entrance; servers that `variables` do not name do not exist."""
    (folder / "secrets").mkdir()
    (folder / "secrets" / "redis-password").write_text("swordfish")
    CertificateAuthority("test").issue(folder, ["127.0.0.1"], ["edge", "identity", "vault.blinkchamber.test"])
    reserved = ExitStack()
    ports = {
        name: reserved.enter_context(reserved_port()) for name in ("TLS", "VAULT", "POSTGRESQL", "REDIS", "METRICS")
    }
    given = {
        "INSTANCE": "edge-0",
        "ADDRESS": "127.0.0.1",
        "DATA": str(folder / "data"),
        "SECRETS": str(folder / "secrets"),
        "FILES": str(FILES),
        "TLS": str(folder),
        "PATH": os.environ["PATH"] + ":/usr/sbin",
        "REDIS_SET1": f"{NOWHERE} b=127.77.9.8",
        **dict.fromkeys(("IDENTITY", "PGPOOL", "VAULT", "SENTINELS"), NOWHERE),
        **{f"EDGE_{name}_PORT": str(port) for name, port in ports.items()},
    }
    with (folder / "log").open("w") as log:
        edge = subprocess.Popen([str(FILES / "start.sh")], env=given | variables, stdout=log, stderr=log)
    try:
        yield ports
    finally:
        reserved.close()
        edge.terminate()
        edge.wait(10)
