"""A sound round, and what each promise finds in it."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import pytest

from chaosblink.history import Operation
from chaosblink.judgement import promises as promise_file
from chaosblink.judgement.checkers import get_checker
from chaosblink.judgement.checkers.finding import Finding
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.judgement.promises import Promise
from chaosblink.recording import traits
from chaosblink.recording.readiness import Readiness
from chaosblink.recording.round_rules import RoundRules
from tests.support import synthetic_run
from tests.support.synthetic_breakage import Recording
from tests.support.synthetic_scenarios import POSTGRESQL, SECOND

PROMISES = {promise.id: promise for promise in promise_file.load()}


@pytest.fixture(scope="module")
def gold() -> Recording:
    """One good round of the PostgreSQL experiment in memory, thinned out for speed; copy before you break it."""
    return _thin(_lean(synthetic_run.record(POSTGRESQL, 1, 1, 1_000 * SECOND)))


def _lean(recording: Recording) -> Recording:
    """Without CPU samples, which no checker reads."""
    recording.events = [event for event in recording.events if event.kind != "cpu"]
    return recording


def _thin(recording: Recording) -> Recording:
    """Every fifth operation of the 10 ms path, every fourth of the bystanders', as if that were their interval."""
    shares = {"postgresql/fresh": 1, "login": 1, "postgresql/persistent": 5}
    kept: list[Operation] = []
    for path, settings in recording.round["paths"].items():
        share = shares.get(path, 4)
        settings["interval_ms"] *= share
        kept += [op for op in recording.operations if op.path == path][::share]
    recording.operations = sorted(kept, key=lambda op: op.end)
    ids = {op.id for op in kept}
    recording.reads = [replace(read, ids=[each for each in read.ids if each in ids]) for read in recording.reads]
    return recording


def _in_memory(recording: Recording) -> Round:
    events = sorted(recording.events, key=lambda event: event.at)
    return Round(
        recording.scenario.name,
        1,
        Path("r"),
        recording.round,
        recording.operations,
        traits.add_missing_traits(events),
        list(recording.reads),
        applications=recording.applications,
        sessions=recording.sessions,
        metrics=synthetic_run.metrics(recording),
        transfers=synthetic_run.transfers(recording),
        rules=RoundRules.of(recording.round),
    )


def _finding(recording: Recording, promise: Promise, readiness: Readiness | None = None) -> Finding:
    recorded = replace(_in_memory(recording), readiness=readiness)
    finding = get_checker(promise.checker).check(recorded, promise.bound, **promise.arguments)
    assert isinstance(finding, Finding)
    return finding
