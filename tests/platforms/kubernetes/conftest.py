"""A platform in a cluster, whose API is a fake on loopback."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from blinkchamber.cluster.target import ReleaseTarget
from chaosblink.platforms import open_target
from tests.platforms.kubernetes import fake_api
from tests.platforms.kubernetes.fake_api import CONTEXT


@pytest.fixture
def api(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Any]:
    with fake_api.serving(tmp_path, CONTEXT, monkeypatch) as made:
        monkeypatch.setenv("KUBECONFIG", str(tmp_path / "kubeconfig"))
        monkeypatch.setenv("CHAOSBLINK_TARGET", "kubernetes")
        monkeypatch.setenv("CHAOSBLINK_CONTEXT", CONTEXT)
        monkeypatch.setenv("CHAOSBLINK_STATE", str(tmp_path / "state"))
        yield made


@pytest.fixture
def target(api: Any) -> ReleaseTarget:
    assert api
    opened = open_target()
    assert isinstance(opened, ReleaseTarget)
    return opened
