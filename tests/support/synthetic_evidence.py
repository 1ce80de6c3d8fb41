"""Builds a synthetic run with what a summary could hide: a late outage, a mere restart, a stage and a lost write."""

from __future__ import annotations

import json
from dataclasses import replace
from pathlib import Path

from chaosblink.history import Event
from tests.support.synthetic_breakage import BREAKAGES, Recording
from tests.support.synthetic_run import _write_plan, _write_run, record, write
from tests.support.synthetic_scenarios import MS, POSTGRESQL, REDIS, SECOND, VAULT

EVIDENCE = "<script>alert('promoting')</script>"


def build(folder: Path) -> Path:
    """Write the run below `folder`, without judging it, and return that."""
    folder.mkdir(parents=True, exist_ok=True)
    rounds = [(POSTGRESQL, 1, _fail_later), (VAULT, 1, _restart), (VAULT, 2, _hit_a_stage)]
    for position, (scenario, number, change) in enumerate([*rounds, (REDIS, 1, BREAKAGES["lost"].spoil)]):
        recording = record(scenario, number, 1, (1_000_000 + 200 * position) * SECOND)
        change(recording)
        write(folder, recording)
    _write_run(folder, 1, 2)
    _write_plan(folder, [POSTGRESQL, VAULT, REDIS], 1, 2)
    plan = json.loads((folder / "plan.json").read_text(encoding="utf-8"))
    plan["rounds"] = [each for each in plan["rounds"] if (folder / each["folder"]).exists()]
    (folder / "plan.json").write_text(json.dumps(plan), encoding="utf-8")
    return folder


def _fail_later(recording: Recording) -> None:
    """Writes go on for 6 s after the fault, and then fail for 13 s."""
    down = recording.t0 + 6 * SECOND
    recording.change(lambda op: op.path.startswith("postgresql/") and op.outcome != "ok", outcome="ok")
    recording.change(
        lambda op: op.path.startswith("postgresql/") and down <= op.start < down + 13 * SECOND, outcome="unknown"
    )
    stored = [op.id for op in recording.operations if op.path.startswith("postgresql/") and op.outcome == "ok"]
    recording.reads = [replace(read, ids=stored) if read.store == "postgresql" else read for read in recording.reads]


def _restart(recording: Recording) -> None:
    """The killed leader leads again, and no other server ever does."""
    victim = recording.scenario.victim
    for event in recording.events:
        if event.kind == "role" and event.data["component"] == "vault" and event.at > recording.t0:
            back = "leader" if event.at > recording.t0 + recording.outage - SECOND else ""
            event.data["role"] = back if event.data["instance"] == victim else "standby"
    recording.change(lambda op: op.server == recording.scenario.successor, server=victim)


def _hit_a_stage(recording: Recording) -> None:
    seen = {"stage": "promoting", "component": "vault", "instance": "vault-2", "evidence": EVIDENCE}
    done = {"then": "revert", "victims": ["vault-0"], "reaction_ms": 3.1}
    recording.events.append(Event(recording.t0 + 1500 * MS, "stage", seen | done))
