"""Stores the alerts that Alertmanagers send, one per line, with their time of arrival.

POST / takes a notification in Alertmanager's webhook format. GET /?since=SECONDS (Unix time) returns the alerts since
then, as JSON lines: at, status (firing or resolved), alert, instance, severity, component, summary.
"""

from __future__ import annotations

import json
import sys
import time
from collections import deque
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from socketserver import TCPServer
from urllib.parse import parse_qs, urlsplit

KEPT = 10_000
"""The number of alerts to keep; older ones are dropped."""
LARGEST = 1 << 20
"""The maximum size of a notification in bytes: a few hundred alerts in one group."""


class Log:
    """The last alerts, in memory and in a file that a restart reads again."""

    def __init__(self, file: Path) -> None:
        lines = file.read_text(encoding="utf-8").splitlines() if file.exists() else []
        self._lines = deque((line for line in lines if line.endswith("}")), KEPT)
        file.write_text("".join(f"{line}\n" for line in self._lines), encoding="utf-8")
        self._file = file.open("a", encoding="utf-8", buffering=1)

    def add(self, notification: dict[str, object]) -> None:
        """Store each alert of a notification; KeyError, TypeError or AttributeError if it is malformed."""
        at = time.time()
        lines = [json.dumps(_record(at, alert)) for alert in notification["alerts"]]  # type: ignore[attr-defined]
        for line in lines:
            self._file.write(f"{line}\n")
            self._lines.append(line)

    def since(self, at: float) -> str:
        """Return the lines of all alerts that came after this moment."""
        return "".join(f"{line}\n" for line in tuple(self._lines) if json.loads(line)["at"] > at)


def _record(at: float, alert: dict[str, dict[str, str]]) -> dict[str, object]:
    labels = alert["labels"]
    names = {"alert": "alertname", "instance": "instance", "severity": "severity", "component": "component"}
    fields = {name: str(labels.get(label, "")) for name, label in names.items()}
    return {
        "at": at,
        "status": str(alert["status"]),
        **fields,
        "summary": alert.get("annotations", {}).get("summary", ""),
    }


class Handler(BaseHTTPRequestHandler):
    """Accepts notifications and lists the alerts that arrived."""

    protocol_version = "HTTP/1.1"
    timeout = 30
    log: Log

    def do_POST(self) -> None:
        """Store a notification."""
        length = self.headers.get("Content-Length", "")
        if not length.isdigit() or int(length) > LARGEST:
            self.close_connection = True
            return self._answer(413, f"a notification needs a length of at most {LARGEST} bytes\n")
        try:
            self.log.add(json.loads(self.rfile.read(int(length))))
        except (AttributeError, KeyError, TypeError, ValueError):
            return self._answer(400, "this is not an Alertmanager notification\n")
        return self._answer(200, "")

    def do_GET(self) -> None:
        """List the alerts that arrived."""
        try:
            since = float(parse_qs(urlsplit(self.path).query).get("since", ["0"])[0])
        except ValueError:
            return self._answer(400, "since is a Unix time in seconds\n")
        return self._answer(200, self.log.since(since))

    def _answer(self, status: int, text: str) -> None:
        body = text.encode()
        self.send_response(status)
        self.send_header("Content-Type", "application/jsonl; charset=utf-8")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_: object) -> None:
        """Do not log requests."""


class Server(ThreadingHTTPServer):
    """Skips the DNS lookup of the machine's name that `HTTPServer` does at start."""

    server_bind = TCPServer.server_bind


def main(address: str, port: str, file: str) -> None:
    """Serve until the process is ended."""
    Handler.log = Log(Path(file))
    Server((address, int(port)), Handler).serve_forever()


if __name__ == "__main__":
    main(*sys.argv[1:])
