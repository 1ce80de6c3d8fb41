"""Fixtures of a machine whose packages can be changed."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.support.synthetic_machine import Machine, make_repository


@pytest.fixture(scope="session")
def repository(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("repository")
    make_repository(folder)
    return folder


@pytest.fixture
def machine(tmp_path: Path, repository: Path) -> Machine:
    made = Machine(tmp_path, repository)
    made.apt("update")
    return made
