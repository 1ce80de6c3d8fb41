"""What the tests of the faults share: a target of real process trees, ended after each test."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from chaosblink.injection import guardian
from chaosblink.platforms import Instance
from tests.support import process_target


@pytest.fixture
def target(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[process_target.ProcessTarget]:
    made = process_target.ProcessTarget(tmp_path)
    monkeypatch.setattr(guardian, "PROGRAM", process_target.guardian_of(made))
    for ordinal in range(2):
        made.add(Instance(f"identity-{ordinal}", "identity", ordinal, "127.0.0.1", 0, ""))
    yield made
    made.end()
