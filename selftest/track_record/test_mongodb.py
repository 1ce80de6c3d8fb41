"""Misbehaviour of MongoDB, on three processes that a platform file describes, with the store of examples/mongodb."""

from __future__ import annotations

import json
import os
import shutil
import socket
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import bson
import pymongo
import pytest

from chaosblink.history import read_operations
from chaosblink.judgement.verdicts import read_verdicts
from chaosblink.recording.files import HISTORY, PATIENT_WRITES
from chaosblink.waiting import until
from selftest.track_record.trial import WITHIN_S

pytestmark = pytest.mark.skipif(not shutil.which("mongod"), reason="needs mongod, such as conda-forge's")
NAMES = ("m1", "m2", "m3")


def free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return int(listener.getsockname()[1])


@pytest.fixture
def entry(tmp_path: Path) -> Iterator[dict[str, Any]]:
    """A replica set with MongoDB's default settings, as the entry of a platform file."""
    ports = {name: free_port() for name in NAMES}
    addresses = {name: f"127.0.0.1:{port}" for name, port in ports.items()}
    with ExitStack() as running:
        for name, port in ports.items():
            (folder := tmp_path / name).mkdir()
            settings = {
                "net": {"bindIp": "127.0.0.1", "port": port, "unixDomainSocket": {"enabled": False}},
                "storage": {"dbPath": str(folder), "wiredTiger": {"engineConfig": {"cacheSizeGB": 0.25}}},
                "replication": {"replSetName": "record", "oplogSizeMB": 50},
                "processManagement": {"pidFilePath": str(folder / "pid")},
                "systemLog": {"destination": "file", "path": str(folder / "log")},
            }
            (folder / "conf").write_text(json.dumps(settings))
            running.callback(running.enter_context(subprocess.Popen(["mongod", "-f", folder / "conf"])).kill)
        clients: list[pymongo.MongoClient[Any]] = [
            running.enter_context(pymongo.MongoClient(each, directConnection=True)) for each in addresses.values()
        ]
        until(lambda: all(client.admin.command("ping") for client in clients), WITHIN_S, "every server answers")
        members = [{"_id": number, "host": address} for number, address in enumerate(addresses.values())]
        clients[0].admin.command("replSetInitiate", {"_id": "record", "members": members})

        def all_vote() -> bool:
            status = clients[0].admin.command("replSetGetStatus")
            return status["votingMembersCount"] == 3 and sorted(each["state"] for each in status["members"]) == [
                1,
                2,
                2,
            ]

        until(all_vote, WITHIN_S, "the set has a primary and two secondaries", every=0.5)
        own = f"{tmp_path}/{{name}}"
        yield {"processes": addresses, "pid_file": f"{own}/pid", "start": f"mongod -f {own}/conf"}


@pytest.mark.parametrize("concern", ["1", "majority"])
def test_rolled_back_writes(entry: dict[str, Any], concern: str, tmp_path: Path, told: list[str]) -> None:
    """With `w: 1`, a primary that is cut off acknowledges writes, and moves them to rollback files when it rejoins."""
    (file := tmp_path / "servers.yaml").write_text(json.dumps({"mongodb": entry | {"write_concern": concern}}))
    words = ["run", "--platform", str(file), "--yes", "mongodb-primary-isolate", "--rounds", "1", "--slow-machine"]
    command = [str(Path(sys.executable).with_name("chaosblink")), *words]
    environment = os.environ | {"CHAOSBLINK_STATE": str(tmp_path / "state")}
    done = subprocess.run(command, env=environment, capture_output=True, text=True, check=False)
    assert "report: " in done.stdout, done.stdout + done.stderr
    run = Path(done.stdout.rpartition("report: ")[2].splitlines()[0]).parent
    verdicts = {each.promise: each for each in read_verdicts(run)}
    assert verdicts["fault-bites"].verdict == "pass", done.stdout

    [recorded] = run.glob("*/round-*")
    by_server = json.loads(report.read_text()) if (report := recorded / "lost.json").exists() else {}
    lost = {identity for ids in by_server.values() for identity in ids}
    files = tmp_path.glob("*/rollback/*/*.bson")
    rolled_back = {document.get("id") for each in files for document in bson.decode_all(each.read_bytes())}
    written = read_operations(recorded / HISTORY) + read_operations(recorded / PATIENT_WRITES)
    acknowledged = {op.id for op in written if op.outcome == "ok"}
    told.append(f"{len(lost)} of {len(acknowledged)} acknowledged writes lost; {len(rolled_back)} in rollback files")
    assert verdicts["nothing-acknowledged-is-lost"].verdict == ("fail" if concern == "1" else "pass"), done.stdout
    assert bool(lost) == (concern == "1")
    assert lost == rolled_back & acknowledged
