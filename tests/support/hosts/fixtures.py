"""Every test gets its own state, and the shells that it starts see the test's environment."""

import os

import pytest

from chaosblink.platforms.hosts import target
from chaosblink.system import environment
from tests.support.servers import docker_daemon


@pytest.fixture(autouse=True)
def caller(tmp_path, monkeypatch):
    """Return a function that sets a variable as if the user had exported it."""

    def export(name, value):
        monkeypatch.setenv(name, str(value))
        monkeypatch.setitem(environment.CALLERS_ENVIRONMENT, name, str(value))

    before = dict(os.environ)
    export("CHAOSBLINK_STATE", tmp_path / "state")
    yield export
    target.disconnect_all()
    monkeypatch.undo()
    os.environ.clear()
    os.environ.update(before)


@pytest.fixture(scope="session")
def debian(tmp_path_factory):
    return docker_daemon.debian(tmp_path_factory.mktemp("debian"))


@pytest.fixture(scope="module")
def docker(debian):
    with docker_daemon.running(debian) as running:
        yield running
