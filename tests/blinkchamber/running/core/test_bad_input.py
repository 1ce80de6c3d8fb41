"""Bad input gets one clear line and exit code 2, and leaves nothing behind."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest

from tests.support.running.commands import Cli


def refused(done: subprocess.CompletedProcess[str]) -> str:
    """The one line of a refusal."""
    assert done.returncode == 2, done.stdout + done.stderr
    lines = [line for line in done.stderr.splitlines() if line.startswith("chaosblink: ")]
    assert len(lines) == 1, done.stderr
    assert "Traceback" not in done.stderr
    return lines[0]


@pytest.mark.parametrize("command", ["status", "down", "rollback"])
def test_a_platform_that_is_not_there(cli: Cli, command: str) -> None:
    assert "chaosblink up" in refused(cli(command, "--name", "nobody"))


def test_an_unknown_experiment_brings_nothing_up(cli: Cli) -> None:
    assert "did you mean vault-leader-kill?" in refused(cli("run", "--name", "nobody", "vault-leader-kil"))
    assert "no platform" in refused(cli("status", "--name", "nobody"))


def test_an_unknown_value_brings_nothing_up(cli: Cli) -> None:
    assert "values.yaml" in refused(cli("up", "--name", "nobody", "--set", "vault.nosuch=1"))
    assert "no platform" in refused(cli("status", "--name", "nobody"))


def test_a_name_that_cannot_be_used(cli: Cli) -> None:
    assert "--name" in refused(cli("up", "--name", "../elsewhere"))


def test_an_unknown_option_exits_2(cli: Cli) -> None:
    assert cli("up", "--no-such-option").returncode == 2


def test_a_name_that_is_taken(cli: Cli, platform: str) -> None:
    assert "already exists" in refused(cli("up", "--name", platform))
    assert cli("status", "--name", platform, "--within", "60").returncode == 0


def test_an_instance_that_is_not_there(cli: Cli, platform: str) -> None:
    assert "vault-0" in refused(cli("logs", "--name", platform, "vault-9"))


def test_values_of_a_platform_that_is_up_do_not_change(cli: Cli, platform: str) -> None:
    assert "--set" in refused(cli("run", "--name", platform, "--set", "edge.replicaCount=1"))


@pytest.mark.long
def test_a_platform_whose_supervisor_died_can_still_be_removed(cli: Cli, tmp_path: Path) -> None:
    """Half dead: what is left of a `chaosblink up` that was killed. Made by hand, without servers."""
    from blinkchamber.local.layout import Layout, load_values
    from blinkchamber.local.state_folder import platform_state_folder, write_platform_record

    name = f"half-dead-{tmp_path.name[-3:]}".replace("_", "-")
    platform_state_folder(name).mkdir(parents=True)
    write_platform_record(platform_state_folder(name), Layout(name, load_values(), "198.18.250", False), "up")
    assert f"chaosblink down --name {name}" in refused(cli("status", "--name", name))
    assert f"chaosblink down --name {name}" in refused(cli("run", "--name", name))
    assert cli("down", "--name", name).returncode == 0
    assert not platform_state_folder(name).exists()
