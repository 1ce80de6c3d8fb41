"""A folder of nights that leaves the checkout's reports alone."""

import signal

import pytest

from nightly import baselines, nights, steps


@pytest.fixture
def home(tmp_path, monkeypatch):
    """The folder of the nights. Commands run in the folder above it."""
    (tmp_path / "runs").mkdir()
    monkeypatch.setattr(steps, "ROOT", tmp_path)
    for module in (steps, baselines):
        monkeypatch.setattr(module, "RUNS_FOLDER", tmp_path / "runs")
    monkeypatch.setattr(nights, "code", lambda: ("abc1234", ""))
    monkeypatch.setattr(nights, "KNOWN", tmp_path / "known.yaml")
    monkeypatch.setenv("CHAOSBLINK_SUBJECT", "2.4.1")
    handlers = {number: signal.getsignal(number) for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)}
    yield tmp_path / "nights"
    for number, handler in handlers.items():
        signal.signal(number, handler)
