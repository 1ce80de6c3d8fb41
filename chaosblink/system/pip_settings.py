"""Reads pip's settings, so that `make` and tox install from the machine's own package index."""

from __future__ import annotations

import ast
import os
import subprocess
import sys
from pathlib import Path

PACKAGE_SOURCES = (
    *("cache-dir", "cert", "client-cert", "constraint", "default-timeout", "extra-index-url", "find-links"),
    *("index-url", "keyring-provider", "no-cache-dir", "no-index", "proxy", "retries", "timeout", "trusted-host"),
)
"""Settings of pip that hold for every project on a machine, unlike `user`, `target` or `require-hashes`."""


def for_pip(python: Path) -> dict[str, str]:
    """Return the environment in which this Python's pip installs into its own environment, whatever its settings."""
    callers = {name: value for name, value in os.environ.items() if not name.startswith(("PIP_", "PYTHON"))}
    kept = {name: value for name, value in pip_settings(python).items() if name in PACKAGE_SOURCES}
    settings = {f"PIP_{name.upper().replace('-', '_')}": value for name, value in kept.items()}
    return {**callers, "PIP_CONFIG_FILE": os.devnull, "PIP_DISABLE_PIP_VERSION_CHECK": "1", **settings}


def pip_settings(python: Path | str = sys.executable) -> dict[str, str]:
    """Return the settings of `pip install` from its files and variables, as pip itself merges them."""
    command = [python, "-I", "-m", "pip", "config", "list"]
    asked = subprocess.run(command, capture_output=True, text=True, check=False)
    lines = [line.partition("=") for line in asked.stdout.splitlines()]
    return {
        key.removeprefix(f"{section}."): ast.literal_eval(value)
        for section in ("global", "install", ":env:")  # the last one counts
        for key, _, value in lines
        if key.startswith(f"{section}.")
    }
