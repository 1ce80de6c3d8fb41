"""`vault.product=vault`: how the program is found, and the KMS stand-in that unseals it."""

from __future__ import annotations

import base64
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import httpx
import pytest

from blinkchamber.chart import vault_program
from blinkchamber.local.layout import load_values
from blinkchamber.locations import CHART
from chaosblink.platforms import PlatformError
from chaosblink.system.environment import server_environment


def program(folder: Path, version: str) -> Path:
    made = folder / "vault"
    made.write_text(f"#!/bin/sh\necho '{version}'\n")
    made.chmod(0o755)
    return made


def test_the_program_is_found_by_its_path_or_on_the_path(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    made = program(tmp_path, "Vault v2.0.1, built today")
    assert vault_program.choose(load_values((f"vault.product=vault,vault.program={made}",))) == made
    monkeypatch.setenv("PATH", str(tmp_path))
    assert vault_program.find() == (made, "2.0.1")
    assert vault_program.choose(load_values(("vault.product=vault",))) == made


def test_a_missing_program_is_one_line_that_says_how_to_get_it(tmp_path: Path) -> None:
    with pytest.raises(PlatformError, match=r"^HashiCorp Vault's program is not at .*BUSL-1.1.*conda-forge.*$"):
        vault_program.find(str(tmp_path / "vault"))


def test_openbao_is_not_reported_as_vault(tmp_path: Path) -> None:
    with pytest.raises(PlatformError, match="does not name HashiCorp Vault"):
        vault_program.find(str(program(tmp_path, "OpenBao v2.7.2")))


def test_a_program_for_openbao_is_refused() -> None:
    with pytest.raises(PlatformError, match=r"omit it with vault\.product=openbao"):
        load_values(("vault.product=openbao,vault.program=/usr/bin/vault",))


@contextmanager
def kms(folder: Path, key: bytes) -> Iterator[httpx.Client]:
    """Yield a client of the stand-in beside a server, then kill the server; the stand-in must end too."""
    (folder / "seal-key").write_bytes(key)
    command = ["/usr/bin/python3", CHART / "files/kms/kms.py", "sh", "-c", "echo started; read line"]
    pipe = subprocess.PIPE
    with subprocess.Popen(command, cwd=folder, env=server_environment(SECRETS="."), stdin=pipe, stdout=pipe) as server:
        assert server.stdout.readline() == b"started\n"
        assert not (folder / "kms.sock").stat().st_mode & 0o077
        transport = httpx.HTTPTransport(uds=str(folder / "kms.sock"))
        with httpx.Client(transport=transport, base_url="http://localhost/v1/transit", timeout=30) as client:
            yield client
        server.kill()
        server.communicate(timeout=30)  # the stand-in holds this pipe while it lives


def test_only_the_same_key_unseals(tmp_path: Path) -> None:
    plain = {"plaintext": base64.b64encode(b"the root key").decode()}
    key = b"\n\0" + b"k" * 30  # read as a password, it would end at its first byte
    with kms(tmp_path, key) as client:
        sealed = client.put("/encrypt/seal", json=plain).json()["data"]
    with kms(tmp_path, key) as client:
        assert client.put("/decrypt/seal", json=sealed).json()["data"] == plain
    with kms(tmp_path, key[:-1] + b"x") as client:
        assert client.put("/decrypt/seal", json=sealed).status_code == 400
