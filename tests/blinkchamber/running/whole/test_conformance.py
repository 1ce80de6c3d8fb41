"""A healthy platform conforms, with every part of it and TLS towards every database."""

from __future__ import annotations

from collections import Counter

import pytest

from tests.support.running.commands import Cli, verdicts

pytestmark = pytest.mark.long

SUITES = (
    "backup",
    "certificates",
    "edge",
    "mail",
    "monitoring",
    "pgpool",
    "postgresql",
    "redis",
    "sentinel",
    "storage",
)
"""The suites for parts that only this platform has; the others run on a cluster."""


def test_a_healthy_platform_conforms(cli: Cli, platform: str) -> None:
    done = cli("conformance", "--name", platform, *(f"--suite={suite}" for suite in (*SUITES, "videoapp")))
    found = verdicts(done.stdout)
    words = Counter(found.values())
    broken = [promise for promise, word in found.items() if word not in {"pass", "not run"}]
    assert not broken, "\n".join(line for line in done.stdout.splitlines() if line.startswith(("FAIL", "UNKNOWN")))
    assert done.returncode == 0, done.stdout[-4000:]
    assert words["pass"] > 130, words
