"""`chaosblink exec` hands another command its options, and lets clients find the server beside them."""

from __future__ import annotations

import os
import shlex
import signal
import subprocess
import sys
from pathlib import Path

import pytest
from click.testing import CliRunner

from blinkchamber.cli import exec_command
from blinkchamber.local.environment import start_script_variables
from blinkchamber.local.layout import Layout, load_values
from chaosblink.cli import main
from chaosblink.system.locations import PLATFORM_FOLDER


@pytest.mark.parametrize(
    ("words", "name", "command"),
    [
        ("vault-0 psql -h 127.0.0.1 --version", "blinkchamber", "psql -h 127.0.0.1 --version"),
        ("vault-0 vault status --help", "blinkchamber", "vault status --help"),
        ("--name nightly vault-0 echo --name other", "nightly", "echo --name other"),
        ("vault-0 --name nightly df -h .", "nightly", "df -h ."),
        ("vault-0 --name=nightly -- df -h -- .", "nightly", "df -h -- ."),
        ("-- vault-0 ls", "blinkchamber", "ls"),
    ],
)
def test_options_after_the_command_belong_to_it(words: str, name: str, command: str) -> None:
    with main.make_context("chaosblink", ["exec"]) as parent:
        context = exec_command.execute.make_context("exec", shlex.split(words), parent)
    assert context.params == {"name": name, "instance": "vault-0", "command": tuple(shlex.split(command))}


@pytest.mark.parametrize("words", ["", "vault-0", "--name", "vault-0 --nosuch ls"])
def test_an_invalid_command_is_refused(words: str) -> None:
    assert CliRunner().invoke(main, ["exec", *words.split()]).exit_code == 2


def test_help_before_the_command_is_ours() -> None:
    assert "Usage" in CliRunner().invoke(main, ["exec", "vault-0", "-h"]).stdout


@pytest.fixture
def layout() -> Layout:
    """The layout of a platform that does not run."""
    return Layout("bugs", load_values(), "198.18.250", False)


def test_psql_finds_the_server_and_its_password_file(layout: Layout, tmp_path: Path) -> None:
    (server, *_), (pool, *_) = layout.instances("postgresql"), layout.instances("pgpool")
    found = [
        exec_command._client_variables(each, start_script_variables(layout, tmp_path, each)) for each in (server, pool)
    ]
    assert [(each["PGHOST"], each["PGUSER"]) for each in found] == [
        (server.address, "postgres"),
        (pool.address, "pgpool"),
    ]
    assert found[0]["PGPASSFILE"] == f"{tmp_path}/instances/{server.name}/data/pgpass"


@pytest.mark.parametrize(("name", "password"), [("redis-master-0", "of-redis"), ("sentinel-0", "none")])
def test_redis_cli_logs_in_without_a_secret_in_an_argument(
    layout: Layout, tmp_path: Path, name: str, password: str
) -> None:
    instance = next(each for each in layout.instances() if each.name == name)
    variables = start_script_variables(layout, tmp_path, instance)
    secrets = Path(variables["SECRETS"])
    secrets.mkdir(parents=True)
    (secrets / "redis-password").write_text("of-redis")
    program = tmp_path / "redis-cli"
    program.write_text('#!/bin/sh\necho "$* ${REDISCLI_AUTH-none}"\n')
    program.chmod(0o755)
    variables["PATH"] = f"{tmp_path}:{variables['PATH']}"
    variables |= exec_command._client_variables(instance, variables)
    done = subprocess.run(["sh", "-c", "redis-cli ping"], env=variables, capture_output=True, text=True, check=True)
    assert done.stdout == f"-h {instance.address} -p {instance.port} ping {password}\n"
    assert variables["PATH"].startswith(f"{PLATFORM_FOLDER}/")


STARTS = """
import os, sys
from chaosblink.cli.options import one_line_errors
from blinkchamber.cli.programs import exit_code_of
sys.exit(one_line_errors(exit_code_of)(sys.argv[1:], dict(os.environ)))
"""
WAITS = "trap 'echo asked; exit 7' {}; echo ready; while :; do sleep 0.05; done"


@pytest.mark.parametrize(("number", "code"), [(signal.SIGINT, 7), (signal.SIGTERM, 130)])
def test_a_program_ends_by_itself_when_it_is_interrupted(number: signal.Signals, code: int) -> None:
    command = [sys.executable, "-c", STARTS, "sh", "-c", WAITS.format(number.name.removeprefix("SIG"))]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, start_new_session=True) as started:
        assert started.stdout is not None
        assert started.stdout.readline() == "ready\n"
        if number == signal.SIGINT:
            os.killpg(started.pid, number)  # as a terminal does
        else:
            started.send_signal(number)
        assert started.stdout.readline() == "asked\n"
        assert started.wait(30) == code


INTERRUPTED_AT_START = """
import signal, subprocess
start = subprocess.Popen
def interrupted(*arguments, **options):
    program = start(*arguments, **options)
    signal.raise_signal(signal.SIGTERM)
    return program
subprocess.Popen = interrupted
"""


def test_a_program_that_is_just_starting_is_ended_too() -> None:
    survives = "import time; time.sleep(10); print('orphaned')"
    command = [sys.executable, "-c", INTERRUPTED_AT_START + STARTS, sys.executable, "-c", survives]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stdout) == (130, "")
