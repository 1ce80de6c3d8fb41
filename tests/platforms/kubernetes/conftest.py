"""A platform in a cluster, whose API is a fake on loopback."""

from __future__ import annotations

from typing import Any

import pytest

from blinkchamber.cluster.target import ReleaseTarget
from chaosblink.platforms import open_target
from tests.support.kubernetes.fixtures import api as api


@pytest.fixture
def target(api: Any) -> ReleaseTarget:
    assert api
    opened = open_target()
    assert isinstance(opened, ReleaseTarget)
    return opened
