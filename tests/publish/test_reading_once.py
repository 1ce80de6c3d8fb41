"""A report and a signature read each round once, and keep nothing that a later command could find stale."""

from __future__ import annotations

import gc
from dataclasses import replace
from pathlib import Path

import pytest

from chaosblink import history
from chaosblink.judgement.checkers.server_copies import copies_of_store
from chaosblink.publish import signing
from chaosblink.publish.outputs import judge_and_report
from chaosblink.recording import round_folder
from chaosblink.recording.files import HISTORY, ROUND_FOLDERS
from chaosblink.signoff.signature import Decision
from tests.support.synthetic_run import build

EXPERIMENT = "postgresql-primary-kill"


@pytest.fixture
def run(tmp_path: Path) -> Path:
    return build(tmp_path / "run", [EXPERIMENT], 2)


@pytest.fixture
def rounds_read(run: Path, monkeypatch: pytest.MonkeyPatch) -> list[str]:  # noqa: ARG001 - building it reads too
    """The name of a round for each time that its history is read."""
    names = []
    read_operations = history.read_operations

    def noting(file: Path) -> list[history.Operation]:
        if file.name == HISTORY:
            names.append(file.parent.name)
        return read_operations(file)

    monkeypatch.setattr(history, "read_operations", noting)
    return names


def test_a_report_reads_each_round_once(run: Path, rounds_read: list[str]) -> None:
    judge_and_report(run)
    assert rounds_read == ["round-01", "round-02"]
    assert gc.isenabled()


def test_a_signature_reads_each_round_once(run: Path, rounds_read: list[str], monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(signing, "seal", lambda *_: None)
    decision = Decision(by="ann", key="SHA256:a", wall="2026-01-01T00:00:00+00:00", accepted=False, waivers=[], note="")
    signing.sign(run, decision, key=Path())
    assert rounds_read == ["round-01", "round-02"]


def test_rounds_are_kept_only_within_the_block_and_up_to_a_limit(run: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    folder = min(run.glob(ROUND_FOLDERS))
    with round_folder.keeping_rounds():
        kept = round_folder.load(folder)
        assert round_folder.load(folder) is kept
    assert round_folder.load(folder) is not kept

    monkeypatch.setattr(round_folder, "_MAX_KEPT_RECORDS", len(kept.operations))
    with round_folder.keeping_rounds():
        assert round_folder.load(folder) is not round_folder.load(folder)


def test_an_altered_copy_of_a_round_has_its_own_results(run: Path) -> None:
    recorded = round_folder.load(min(run.glob(ROUND_FOLDERS)))
    assert not any(copy.lost for copy in copies_of_store(recorded, "postgresql"))
    emptied = replace(recorded, final_reads=[replace(read, ids=[]) for read in recorded.final_reads])
    assert [bool(copy.lost) for copy in copies_of_store(emptied, "postgresql")] == [True, True, True]
