"""Hands pip's settings on to uv, with which tox installs packages, and ends tox's output with a run's verdict."""

from __future__ import annotations

import atexit
import os
import sys
import tempfile
import uuid
from pathlib import Path
from typing import Any

import pluggy

from chaosblink.system.ownership import give_back_at_exit
from chaosblink.system.pip_settings import pip_settings
from chaosblink.system.terminal import ENCODING_VARIABLE

OLDEST_PYTHON = (3, 11)
if sys.version_info < OLDEST_PYTHON:
    print("this needs a tox that runs on Python 3.11 or later, as in `make PYTHON=python3.12 chaos`", file=sys.stderr)
    sys.exit(2)


def uv_settings(pip: dict[str, str]) -> dict[str, str]:
    """Return uv's environment variables that mean the same."""
    links = [link for link in pip.get("find-links", "").split() if "://" in link or Path(link).is_dir()]
    extra = pip.get("extra-index-url", "").split()
    settings = {
        "UV_DEFAULT_INDEX": pip.get("index-url", ""),
        "UV_INDEX": " ".join(extra),
        "UV_INDEX_STRATEGY": "unsafe-best-match" if extra else "",  # the newest of all indexes, as pip takes it
        "UV_FIND_LINKS": ",".join(links),
        "UV_INSECURE_HOST": " ".join(pip.get("trusted-host", "").split()),
        "SSL_CERT_FILE": pip.get("cert", ""),
        "UV_SYSTEM_CERTS": "true",
    }
    return {name: value for name, value in settings.items() if value}


FOR_OTHERS = (
    "NO_BINARY",
    "NO_BUILD_ISOLATION",
    "PYTHON",
    "REQUIRE_HASHES",
    "RESOLUTION",
    "SYSTEM_PYTHON",
    "WORKING_DIR",
)
"""uv's settings for other projects (`UV_...`), with which it would fail to install this one or put it elsewhere."""


def has_cache() -> bool:
    """Return whether uv can write to its cache; it gives up where it cannot, as in a home that is read-only."""
    try:
        caches = Path(os.environ.get("XDG_CACHE_HOME") or Path("~/.cache").expanduser())
        folder = Path(os.environ.get("UV_CACHE_DIR") or caches / "uv")
        folder.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryFile(dir=folder) as trial:
            trial.write(bytes(2**20))
    except (OSError, RuntimeError):  # full, read-only, or a user without a home
        return False
    return True


@pluggy.HookimplMarker("tox")
def tox_after_run_commands(tox_env: Any) -> None:
    """Print the verdict that a command has left, once tox has said everything. tox empties that folder beforehand."""
    if (verdict := tox_env.env_tmp_dir / "verdict").exists():
        atexit.register(print, verdict.read_text(encoding="utf-8"), end="")


for name in FOR_OTHERS:
    os.environ.pop(f"UV_{name}", None)
if not has_cache():
    os.environ["UV_NO_CACHE"] = "true"
for name, value in uv_settings(pip_settings()).items():
    if name != "UV_DEFAULT_INDEX" or "UV_INDEX_URL" not in os.environ:
        os.environ.setdefault(name, value)

os.environ["TOX_INVOCATION"] = uuid.uuid4().hex  # tox.ini marks the clusters that it creates with this
os.environ[ENCODING_VARIABLE] = sys.stdout.encoding  # tox has every program print UTF-8
give_back_at_exit(Path(__file__).parent)  # what tox makes by sudo, its own files too
