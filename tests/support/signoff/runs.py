"""Stored runs, keys to sign them, and the commands that read them."""

import json
import shutil
import subprocess

import pytest
from click.testing import CliRunner

from chaosblink.cli import main
from chaosblink.judgement import promises
from tests.support.synthetic_run import build

EXPERIMENT = "vault-leader-kill"
SIGNER, MARKUP = "release@example.org", "<script>alert(1)</script>"


def call(code, *arguments):
    done = CliRunner().invoke(main, [*map(str, arguments)])
    assert done.exit_code == code, done.output
    assert "unforeseen" not in done.output
    return " ".join(done.output.split())


def trust(patch, signers, setting="gpg.ssh.allowedSignersFile", number=0):
    """Make a file git's list of allowed signers, in place of the user's own; an empty name leaves git without one."""
    patch.setenv("GIT_CONFIG_COUNT", str(number + 1))
    patch.setenv(f"GIT_CONFIG_KEY_{number}", setting)
    patch.setenv(f"GIT_CONFIG_VALUE_{number}", str(signers))


def edit(file, change):
    content = json.loads(file.read_text())
    change(content)
    file.write_text(json.dumps(content))


@pytest.fixture(scope="module", autouse=True)
def _quick_reports(tmp_path_factory):
    """Skip the large charts and parse equal promises once: both take most of the time, and have their own tests."""
    parse, parsed = promises.read, {}

    def read_once(path):
        if (content := path.read_bytes()) not in parsed:
            parsed[content] = parse(path)
        return parsed[content]

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(promises, "read", read_once)
        patch.setattr("chaosblink.report.experiment_view._round_in_full", lambda _: None)
        patch.setattr("tempfile.tempdir", str(tmp_path_factory.mktemp("temporary")))
        patch.delenv("SSH_AUTH_SOCK", raising=False)
        yield


@pytest.fixture(scope="module")
def keys(tmp_path_factory):
    folder = tmp_path_factory.mktemp("keys")
    for name in ("own", "other"):
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", SIGNER, "-f", folder / name], check=True)
    (folder / "allowed").write_text(f"{SIGNER} {(folder / 'own.pub').read_text()}")
    with pytest.MonkeyPatch.context() as patch:
        trust(patch, folder / "allowed")
        yield folder


@pytest.fixture(scope="module")
def originals(tmp_path_factory, keys):
    folder = tmp_path_factory.mktemp("originals")
    call(0, "sign", build(folder / "signed", [EXPERIMENT], 1), "--key", keys / "own")
    for name, broken in (("later", None), ("broken", "slow")):
        build(folder / name, [EXPERIMENT], 1, broken, seed=2)
        edit(folder / name / "run.json", lambda facts: facts.update(wall="2026-11-25T03:00:00+00:00"))
    return folder


@pytest.fixture
def runs(originals, tmp_path):
    return shutil.copytree(originals, tmp_path / "runs")
