"""A short hunt on a real platform: it hits a stage, finds nothing, and says what it had no time for."""

from __future__ import annotations

import pytest

from tests.support.running.commands import Cli


@pytest.mark.long
def test_a_short_hunt_names_what_it_did_not_try(cli: Cli, platform: str) -> None:
    done = cli("hunt", "postgresql", "--name", platform, "--budget", "1m", "--seed", "1")
    assert done.returncode == 0, done.stdout + done.stderr
    assert "nothing found" in done.stdout + done.stderr
    assert "finds: 0\nnot tried: postgresql-" in done.stdout
