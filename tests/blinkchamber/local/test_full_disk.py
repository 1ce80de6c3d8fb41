"""If a platform's record cannot be written, its folder is removed, because `down` would need the record."""

from __future__ import annotations

import errno
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest

from blinkchamber.local import bring_up, tear_down
from blinkchamber.local.layout import load_values


def test_a_record_that_does_not_fit_leaves_no_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def full(*_: Any) -> None:
        raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setenv("CHAOSBLINK_STATE", str(tmp_path / "state"))
    monkeypatch.setattr(bring_up, "write_platform_record", full)
    monkeypatch.setattr(tear_down, "_free_shared_memory", lambda *_: None)
    with ExitStack() as stack, pytest.raises(OSError, match="No space left"):
        bring_up._claim_name_and_addresses("full", load_values(), False, stack)
    assert not (tmp_path / "state/full").exists()
