"""No secret of the platform appears in a run's folder, a log or a process list, in any encoding."""

from __future__ import annotations

import json
import re
from pathlib import Path

import psutil

from blinkchamber.conformance import secret_search
from blinkchamber.local.state_folder import platform_state_folder
from chaosblink.platforms import open_target
from chaosblink.runs.run_folder import RUNS_FOLDER

TOKEN = re.compile(rb"eyJ[\w-]{10,}\.eyJ|[?&]code=[\w-]{8,}")
"""A JWT, or an OIDC code in an address."""


def writings(platform: str) -> dict[bytes, str]:
    """Every secret the platform holds, in every encoding."""
    return secret_search.secret_forms(open_target(platform))


def files_below(folder: Path) -> list[Path]:
    """All files, at least one."""
    found = [path for path in folder.rglob("*") if path.is_file()]
    assert found
    return found


def runs_of(platform: str) -> list[Path]:
    """Folders of this platform's runs: those the interrupted runs left."""
    return [f.parent for f in RUNS_FOLDER.glob("*/run.json") if json.loads(f.read_text())["platform"] == platform]


def leaking(platform: str, files: list[Path]) -> list[str]:
    """Those of the files that hold a secret or a token."""
    secrets = writings(platform)
    return [str(path) for path in files if leaks(path.read_bytes(), secrets)]


def leaks(content: bytes, secrets: dict[bytes, str]) -> bool:
    """Whether a text holds one of the secrets or a token."""
    return any(secret in content for secret in secrets) or bool(TOKEN.search(content))


def test_no_secret_in_a_log(platform: str) -> None:
    assert leaking(platform, files_below(platform_state_folder(platform) / "logs")) == []


def test_no_secret_in_a_run_folder(platform: str) -> None:
    runs = runs_of(platform)
    assert runs, "no run of this platform: run this folder's tests together, the interrupted runs leave some"
    assert leaking(platform, [path for run in runs for path in files_below(run)]) == []


def test_no_secret_in_the_process_list(platform: str) -> None:
    arguments = b"\0".join("\0".join(p.info["cmdline"] or []).encode() for p in psutil.process_iter(["cmdline"]))
    assert secret_search.secrets_named_in(arguments, writings(platform)) == []


def test_secret_files_are_private(platform: str) -> None:
    secrets = platform_state_folder(platform) / "secrets"
    assert {path.stat().st_mode & 0o777 for path in secrets.iterdir()} == {0o600}
