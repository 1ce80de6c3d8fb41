"""A platform gets the start scripts of its servers, and not what an installer has compiled beside them."""

from __future__ import annotations

from pathlib import Path

import pytest

from blinkchamber.local import provisioning


def test_files_are_copied_and_compiled_ones_are_not(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(provisioning, "CHART", tmp_path)
    for name in ("tls/on-renewal.sh", "own/start.sh", "own/server.py", "own/__pycache__/server.pyc"):
        (tmp_path / "files" / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / "files" / name).write_text("#!/bin/sh\n")
    provisioning._copy_chart_files(tmp_path / "copy", "tls", "own")
    modes = {file.name: file.stat().st_mode & 0o777 for file in (tmp_path / "copy").iterdir()}
    assert modes == {"on-renewal.sh": 0o755, "start.sh": 0o755, "server.py": 0o644}
