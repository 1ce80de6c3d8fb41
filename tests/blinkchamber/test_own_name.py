"""Neither servers nor clients of the platform ask DNS for the machine's own name: it may never answer."""

from __future__ import annotations

import http.server
import importlib.util
import smtplib
import socket
from pathlib import Path
from typing import Any

import pytest
from eventrelay import status

from blinkchamber.locations import CHART
from blinkchamber.servers import exporter


@pytest.fixture(autouse=True)
def _silent_dns(monkeypatch: pytest.MonkeyPatch) -> None:
    def asked(*_: object) -> str:
        raise AssertionError("DNS was asked")

    for name in ("getfqdn", "gethostbyaddr"):
        monkeypatch.setattr(socket, name, asked)


def started(name: str) -> Any:
    """Return the module of a server whose start script runs it as a file."""
    spec = importlib.util.spec_from_file_location(name, Path(CHART, "files", name, f"{name}.py"))
    assert spec
    assert spec.loader
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


def test_a_dns_lookup_would_be_noticed() -> None:
    with pytest.raises(AssertionError):
        http.server.HTTPServer(("127.0.0.1", 0), http.server.BaseHTTPRequestHandler)
    with pytest.raises(AssertionError):
        smtplib.SMTP()


@pytest.mark.parametrize("name", ["receiver", "fileservice"])
def test_a_server_starts(name: str) -> None:
    module = started(name)
    module.Server(("127.0.0.1", 0), module.Handler).server_close()


def test_a_page_for_prometheus_starts(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("ADDRESS", "127.0.0.1")
    monkeypatch.setenv("PORT", "0")
    exporter.exporter(str).server_close()


def test_the_event_relays_page_starts() -> None:
    status._Server(("127.0.0.1", 0), http.server.BaseHTTPRequestHandler).server_close()
