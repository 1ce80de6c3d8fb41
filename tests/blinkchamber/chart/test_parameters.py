"""The installed version of each server knows every parameter and option that we give it."""

from __future__ import annotations

import os
import re
import shutil
import signal
import socket
import subprocess
from pathlib import Path

import pytest

from blinkchamber.components.postgresql import pg_bin
from blinkchamber.locations import CHART
from chaosblink.waiting import until

PEERS = "one-1=127.0.0.1 one-2=127.0.0.2"
LISTENING = """
    echo "port $PORT" >>"$1"
    sed '/^sentinel /d' "$1" >"$1.plain" # a Sentinel of version 8 ignores what it does not know of a server's
    redis-server "$1.plain"
    exec redis-server "$@"
"""
ASKED_FOR_ITS_VERSION = """#!/bin/sh
# It reads all options before it answers. A start script ends with the first program that it started.
case "$*" in *--help*) exec PROGRAM "$@" ;; esac
PROGRAM "$@" --version >"$0.$$" 2>&1 || echo REFUSED >>"$0.$$"
mv "$0.$$" "$0.said"
exec sleep 60
"""
SECRETS = [f"{user}-password" for user in ("redis", "postgres", "repmgr", "pgpool", "zitadel", "chaos")]


@pytest.fixture
def environment(tmp_path: Path) -> dict[str, str]:
    """What every start script is given."""
    for secret in SECRETS:
        (tmp_path / secret).write_text("swordfish")
    own = {"INSTANCE": "one-1", "ADDRESS": "127.0.0.1", "PEERS": PEERS, "BACKENDS": PEERS, "PG_BIN": str(pg_bin())}
    place = {"DATA": str(tmp_path), "SECRETS": str(tmp_path)}
    return own | place | {"PATH": os.environ["PATH"] + ":/usr/sbin"}


def written(component: str, parts: str, command: str, environment: dict[str, str]) -> set[str]:
    """Return the parameters of the configuration that a component's functions print."""
    files = CHART / "files" / component
    script = "".join(f"source $FILES/{part}.sh; " for part in parts.split()) + command
    environment = environment | {"FILES": str(files)}
    done = subprocess.run(["bash", "-ec", script], env=environment, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    return set(re.findall(r"^(\w+) *=", done.stdout, re.MULTILINE))


def test_pgpool_knows_its_parameters(environment: dict[str, str]) -> None:
    """PgPool silently ignores unknown parameters."""
    functions = "write_server_conf; write_failover_conf; write_backends"
    parameters = written("pgpool", "settings configure", functions, environment)
    sample = Path("/usr/share/pgpool2/pgpool.conf").read_text()  # names them all
    assert len(parameters) > 40
    assert {re.sub(r"1$", "0", name) for name in parameters} <= set(re.findall(r"^#? *(\w+) *=", sample, re.MULTILINE))


def test_postgresql_knows_its_parameters(environment: dict[str, str]) -> None:
    show = 'mkdir "$PGDATA_DIR"; write_server_conf; cat "$PGDATA_DIR/postgresql.conf"'
    parameters = written("postgresql", "settings peers configure", show, environment)
    described = subprocess.run(
        [f"{pg_bin()}/postgres", "--describe-config"], capture_output=True, text=True, check=True
    )
    assert len(parameters) > 30
    assert parameters <= {line.partition("\t")[0].lower() for line in described.stdout.splitlines()}


def test_repmgr_knows_its_parameters(environment: dict[str, str]) -> None:
    """repmgr only warns about unknown ones and runs only as a server's user, so search its binary for the names."""
    parameters = written("postgresql", "settings peers configure", 'write_repmgr_conf; cat "$REPMGR_CONF"', environment)
    program = Path(pg_bin(), "repmgr").read_bytes()
    assert len(parameters) > 20
    assert not [name for name in parameters if f"{name}\0".encode() not in program]


@pytest.mark.parametrize("component", ["redis", "sentinel"])
def test_redis_knows_its_directives(component: str, environment: dict[str, str], tmp_path: Path) -> None:
    """Redis tries to listen only after it has accepted all directives; here the port is in use."""
    files = tmp_path / "files"
    for part in ("tls", component):  # as on a platform
        shutil.copytree(CHART / "files" / part, files, dirs_exist_ok=True)
    # Sentinel waits until each master says that it has a replica.
    for name, script in (("server", LISTENING), ("redis-cli", "echo slave0:state=online")):
        (tmp_path / name).write_text(f"#!/bin/sh\n{script}\n")
        (tmp_path / name).chmod(0o755)
    with socket.create_server(("127.0.0.1", 0)) as taken:
        own = {"REDIS_SERVER": f"{tmp_path}/server", "PORT": str(taken.getsockname()[1]), "FILES": str(files)}
        given = (
            environment | own | {"SET": "1", "SENTINELS": "", "INITIAL_ROLE": "master", "MASTERS": "set-1=127.0.0.1"}
        )
        given["PATH"] = f"{tmp_path}:{given['PATH']}"
        done = subprocess.run([files / "start.sh"], env=given, capture_output=True, text=True, check=False, timeout=30)
    assert done.stdout.count(f"Failed listening on port {own['PORT']}") == 2, done.stdout + done.stderr


@pytest.mark.parametrize(
    ("component", "check"),
    [("prometheus", "promtool check config prometheus.yml"), ("alertmanager", "amtool check-config alertmanager.yml")],
)
def test_monitoring_knows_its_options(component: str, check: str, environment: dict[str, str], tmp_path: Path) -> None:
    script = CHART / "files" / component / "start.sh"
    packages = re.findall(r"^# Debian packages: (.*)", script.read_text(), re.MULTILINE)[0].split()
    (tmp_path / "bin").mkdir()
    (tmp_path / "ca.crt").touch()
    for program in packages:  # each is named after its package
        place = shutil.which(program)
        assert place, f"{program} is not installed: scripts/install-packages.sh"
        (tmp_path / "bin" / program).write_text(ASKED_FOR_ITS_VERSION.replace("PROGRAM", place))
        (tmp_path / "bin" / program).chmod(0o755)
    given = environment | {"FILES": str(script.parent), "TLS": str(tmp_path), "PORT": "1"}
    given |= {f"{name}_SERVERS": PEERS for name in ("BACKUP", "EDGE", "POSTGRESQL", "RECEIVER", "REDIS", "VAULT")}
    given["PATH"] = f"{tmp_path}/bin:{given['PATH']}"
    answers = [tmp_path / "bin" / f"{program}.said" for program in packages]
    with subprocess.Popen([script], env=given, start_new_session=True) as started:
        try:
            until(lambda: all(answer.exists() for answer in answers), 20, "an answer of each program")
        finally:
            os.killpg(started.pid, signal.SIGKILL)
    for answer in answers:
        assert "REFUSED" not in answer.read_text(), answer.read_text()
    done = subprocess.run(check.split(), cwd=tmp_path, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
