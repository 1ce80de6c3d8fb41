"""An instance's HTTP endpoints: /status (JSON), /healthz and /metrics."""

from __future__ import annotations

import json
import logging
import threading
import time
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from socketserver import TCPServer
from typing import Any

from prometheus_client import CONTENT_TYPE_LATEST, generate_latest

from eventrelay import __version__, metrics
from eventrelay.settings import Settings
from eventrelay.source import one_line

log = logging.getLogger("eventrelay")

STALE_S = 10.0
"""An instance is unhealthy if its last successful turn is older than this."""
SHOWN_SETTINGS = ("batch_size", "batch_ms", "poll_ms", "lease_ms", "ask_ms", "deepest", "clock_skew_ms")
"""Settings shown in /status: they limit how late an event may be."""


@dataclass(slots=True)
class Status:
    """The state of an instance, written by the main loop and read by the web server's threads."""

    settings: Settings
    role: str = "starting"
    """active, standby or consumer after the first successful turn."""
    trouble: str = "no turn yet"
    """Why the last turn failed; empty after a successful one."""
    good_at: float = field(default=float("-inf"))

    def good(self, role: str) -> None:
        """Record a successful turn."""
        self.role, self.trouble, self.good_at = role, "", time.monotonic()

    def failed(self, store: str, error: Exception) -> None:
        """Record that a turn failed because of PostgreSQL or Redis (`store`); log it if the reason is new."""
        metrics.ERRORS.labels(store).inc()
        if (trouble := f"{store}: {one_line(error)}") != self.trouble:
            log.warning("%s", trouble)
        self.role, self.trouble = "waiting", trouble

    @property
    def healthy(self) -> bool:
        """Whether a recent turn succeeded."""
        return time.monotonic() - self.good_at < STALE_S

    def as_json(self) -> dict[str, Any]:
        """Return the answer to /status."""
        settings = {name: getattr(self.settings, name) for name in SHOWN_SETTINGS}
        state = {"instance": self.settings.instance, "version": __version__, "role": self.role, "healthy": self.healthy}
        return {**state, "trouble": self.trouble, "settings": settings}


class _Server(ThreadingHTTPServer):
    """Starts without a DNS lookup of the machine's name, which `HTTPServer` would do."""

    server_bind = TCPServer.server_bind


def serve(status: Status) -> ThreadingHTTPServer:
    """Serve in separate threads until `shutdown`; OSError if the port is taken."""

    class Handler(BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"
        timeout = 60
        # Header and body are two writes: with Nagle's algorithm the second would wait for the client's ACK.
        disable_nagle_algorithm = True

        def do_GET(self) -> None:
            match self.path:
                case "/healthz":
                    self._answer(200 if status.healthy else 503, "text/plain", (status.trouble or "ok").encode())
                case "/status":
                    self._answer(200, "application/json", json.dumps(status.as_json()).encode())
                case "/metrics":
                    self._answer(200, CONTENT_TYPE_LATEST, generate_latest())
                case _:
                    self._answer(404, "text/plain", b"there are /status, /healthz and /metrics")

        def _answer(self, code: int, kind: str, body: bytes) -> None:
            self.send_response(code)
            self.send_header("content-type", kind)
            self.send_header("content-length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, *_arguments: Any) -> None:
            """Log nothing: a line per request would not be worth its cost."""

    server = _Server((status.settings.address, status.settings.port), Handler)
    threading.Thread(target=server.serve_forever, name="status", daemon=True).start()
    return server
