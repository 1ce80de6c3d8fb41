"""Runs ruff, mypy, import-linter and shellcheck as tests, in parallel with the other tests."""

from __future__ import annotations

import platform
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
TYPED = [
    ".ci/shards.py",
    "chaosblink",
    "conftest.py",
    "docs/reference/generate.py",
    "examples/etcd",
    "examples/mongodb",
    "loadtests",
    "nightly",
    "platform/blinkchamber/blinkchamber",
    "platform/identity/zitadel_standin",
    "platform/eventrelay/eventrelay",
    "platform/videoapp/videoapp",
    "platform/chart/files/fileservice",
    "platform/chart/files/kms",
    "platform/chart/files/receiver",
    "platform/chart/files/volume",
    "platform/upstream/bitnami/measure.py",
    "pytest-chaosblink/pytest_chaosblink",
    "selftest",
    "suites/plugin.py",
]


def shell_scripts() -> list[str]:
    """Files in the folders with scripts that end in .sh, or whose first line names a shell."""
    folders = (".ci", "chaosblink/platforms", "examples", "scripts", "selftest", "platform")
    files = [path for folder in folders for path in (ROOT / folder).rglob("*") if path.is_file()]
    return [str(path.relative_to(ROOT)) for path in sorted(files) if path.suffix == ".sh" or is_shell(path)]


def is_shell(path: Path) -> bool:
    """Whether the first line names sh or bash."""
    with path.open("rb") as file:
        first = file.readline()
    return first.startswith(b"#!") and first.split()[-1].rpartition(b"/")[2] in (b"sh", b"bash")


@pytest.mark.parametrize(
    "command",
    [
        pytest.param(["mypy", *TYPED], id="types"),
        pytest.param(["ruff", "check", "."], id="rules"),
        pytest.param(["ruff", "format", "--check", "."], id="format"),
        pytest.param(["lint-imports", "--no-logo"], id="layers"),
        pytest.param(["shellcheck", "-x", *shell_scripts()], id="shell scripts"),
    ],
)
def test_nothing_to_object_to(command: list[str]) -> None:
    program = Path(sys.executable).with_name(command[0])
    if command[0] == "shellcheck" and platform.machine() == "aarch64":
        program = Path(shutil.which("shellcheck") or pytest.skip("on arm64, install your system's package shellcheck"))
    assert program.exists(), f"{command[0]} is missing: pip install -e .[lint]"
    done = subprocess.run([program, *command[1:]], cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
