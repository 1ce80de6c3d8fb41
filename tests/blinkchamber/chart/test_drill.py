"""The restore drill of a Vault whose unseal shares the backup server does not have."""

from __future__ import annotations

import io
import os
import subprocess
import tarfile
from hashlib import sha256
from pathlib import Path

import pytest

from blinkchamber.locations import CHART

FILES = CHART / "files" / "backup"


def snapshot(state: bytes, known: bytes) -> bytes:
    """A snapshot as Vault writes it, with the checksum of `known`."""
    archive = io.BytesIO()
    parts = {"meta.json": b"{}", "state.bin": state}
    sums = f"{sha256(b'{}').hexdigest()}  meta.json\n{sha256(known).hexdigest()}  state.bin\n"
    with tarfile.open(fileobj=archive, mode="w:gz") as written:
        for name, content in {**parts, "SHA256SUMS": sums.encode()}.items():
            entry = tarfile.TarInfo(name)
            entry.size = len(content)
            written.addfile(entry, io.BytesIO(content))
    return archive.getvalue()


@pytest.mark.parametrize(
    ("state", "code", "said"), [(b"whole", 0, "not restored"), (b"damaged", 1, "state.bin: FAILED")]
)
def test_the_copy_of_a_vault_unsealed_by_hand_is_checked(state: bytes, code: int, said: str, tmp_path: Path) -> None:
    (tmp_path / "secrets").mkdir()
    (tmp_path / "secrets" / "backup-key").write_text("swordfish")
    (tmp_path / "copies").mkdir()
    encrypted = ["openssl", "enc", "-e", "-aes-256-cbc", "-pbkdf2", "-pass", f"file:{tmp_path}/secrets/backup-key"]
    with (tmp_path / "copies" / "vault.1790000000000").open("wb") as copy:
        subprocess.run(encrypted, input=snapshot(state, b"whole"), stdout=copy, check=True)
    variables = {
        "DATA": str(tmp_path),
        "FILES": str(FILES),
        "SECRETS": str(tmp_path / "secrets"),
        "INSTANCE": "backup-0",
        "ADDRESS": "127.0.0.1",
        "VAULT_AUTO_UNSEAL": "false",
        "PATH": os.environ["PATH"],
    }
    done = subprocess.run(
        [str(FILES / "drill-vault.sh")],
        env=variables,
        capture_output=True,
        text=True,
        check=False,
        input="",
        timeout=60,
    )
    assert done.returncode == code, done.stderr
    assert said in done.stderr + done.stdout
    assert done.stdout.startswith("ready") == (code == 0)
    assert not (tmp_path / "restored-vault").exists()
