"""Misbehaviour of Patroni in synchronous mode, on two servers that a platform file describes."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from chaosblink.judgement.verdicts import read_verdicts
from chaosblink.report.overview import summary
from tests.support.servers import patroni_servers

pytestmark = pytest.mark.skipif(
    bool(patroni_servers.MISSING), reason="needs Debian's patroni, python3-etcd and etcd-server"
)
BAD, CURRENT = "3.0.2", "4.1.6"


@pytest.mark.parametrize("version", [BAD, CURRENT])
def test_retaken_leader_key(version: str, tmp_path: Path, told: list[str]) -> None:
    """A Patroni that stalls after it has read the leader key overwrites its successor's key when it resumes.

    Only PostgreSQL is frozen, because Patroni's query to it comes just between reading the key and renewing it.
    """
    with patroni_servers.on_loopback(version, ttl=20, synchronous_mode=True) as servers:
        servers.until_synchronous()
        entry = {key: value for key, value in servers.entry.items() if key != "may_lose"}
        entry |= {"pid_file": entry["pid_file"][1], "service": [*entry["processes"].values()], "back_within": "20s"}
        (file := tmp_path / "servers.yaml").write_text(json.dumps({"postgresql": entry}))
        words = ["--platform", str(file), "--yes", "postgresql-primary-freeze", "--rounds", "1", "--slow-machine"]
        command = [str(Path(sys.executable).with_name("chaosblink")), "run", *words]
        environment = os.environ | {"CHAOSBLINK_STATE": str(tmp_path / "state")}
        done = subprocess.run(command, env=environment, capture_output=True, text=True, check=False)
    assert "report: " in done.stdout, done.stdout + done.stderr
    run = Path(done.stdout.rpartition("report: ")[2].splitlines()[0]).parent
    verdicts = {each.promise: each for each in read_verdicts(run)}
    lost = verdicts["nothing-acknowledged-is-lost"]
    told.append(f"{lost.measured.max} acknowledged writes lost")
    assert verdicts["fault-bites"].verdict == "pass", done.stdout
    assert lost.verdict == ("fail" if version == BAD else "pass"), done.stdout
    [fault] = summary.read_summary(run).faults
    assert "until a standby led" in fault.explanation
    assert ("took the lead back" in fault.evidence) == (version == BAD)
