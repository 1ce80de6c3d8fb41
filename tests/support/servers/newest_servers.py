"""Installs releases that are newer than Debian's, from conda-forge and PyPI, where every user may run them."""

import os
import shutil
from pathlib import Path

import pytest

from tests.support.user_commands import call

CACHE = Path("/var/cache/chaosblink-tests")


def _installed(name, packages, from_pypi=""):
    if os.geteuid() or not shutil.which("micromamba"):
        pytest.skip("needs root and micromamba")
    folder = CACHE / name
    if not (folder / "complete").exists():
        shutil.rmtree(folder, ignore_errors=True)
        call("micromamba", "create", "-qy", "-p", folder, "--override-channels", "-c", "conda-forge", *packages)
        if from_pypi:
            call(folder / "bin/pip", "install", "--quiet", from_pypi)
        (folder / "complete").touch()
    return folder / "bin"


def postgresql():
    """Return the folder of PostgreSQL's programs, and of a Python that has Patroni."""
    return _installed("postgresql-18", ["postgresql=18", "python=3.12", "pip"], "patroni[etcd3,psycopg3]==4.*")


def valkey():
    """Return the folder of Valkey's programs, which also have Redis's names."""
    return _installed("valkey-9", ["valkey-server=9"])
