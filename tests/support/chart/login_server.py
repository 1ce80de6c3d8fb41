"""A server that a test puts behind the edge."""

from __future__ import annotations

import socketserver


class Server(socketserver.ThreadingTCPServer):
    """Unlike `HTTPServer`, it starts without a DNS lookup."""

    allow_reuse_address = daemon_threads = True

    def handle_error(self, *_: object) -> None:
        """The edge's checks do not wait for the answer's body."""
