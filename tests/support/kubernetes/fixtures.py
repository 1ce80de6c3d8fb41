"""A fake API on loopback as the current context."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.support.kubernetes import fake_api
from tests.support.kubernetes.fake_api import CONTEXT


@pytest.fixture
def api(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Any]:
    with fake_api.serving(tmp_path, CONTEXT, monkeypatch) as made:
        monkeypatch.setenv("KUBECONFIG", str(tmp_path / "kubeconfig"))
        monkeypatch.setenv("CHAOSBLINK_TARGET", "kubernetes")
        monkeypatch.setenv("CHAOSBLINK_CONTEXT", CONTEXT)
        monkeypatch.setenv("CHAOSBLINK_STATE", str(tmp_path / "state"))
        yield made
