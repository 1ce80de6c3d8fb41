"""A mock of an OpenID provider with the password grant, whose limits a test chooses."""

from __future__ import annotations

import json
import math
import ssl
import threading
import time
import uuid
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any
from urllib.parse import parse_qsl

ISSUER = "https://id.shop.test/realms/shop"
Reply = tuple[int, Any] | tuple[int, Any, list[tuple[str, str]]]


@contextmanager
def serving(answer: Callable[[BaseHTTPRequestHandler, str], Reply], tls: ssl.SSLContext | None = None) -> Iterator[int]:
    """Serve on loopback, and yield the port. `answer` returns status, text or JSON, and possibly headers."""

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            status, told, *headers = answer(self, self.rfile.read(int(self.headers["content-length"] or 0)).decode())
            body = (told if isinstance(told, str) else json.dumps(told)).encode()
            self.send_response(status)
            for name, value in [("content-length", str(len(body))), *(headers[0] if headers else [])]:
                self.send_header(name, value)
            self.end_headers()
            self.wfile.write(body)

        do_POST = do_PATCH = do_DELETE = do_GET

        def log_message(self, *_: Any) -> None:
            pass

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        if tls:
            server.socket = tls.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        try:
            yield server.server_port
        finally:  # a thread that stays would poll the next socket that gets this one's number
            server.shutdown()


@dataclass
class Provider:
    """`sessions` maps each refresh token to its user and the time of its last use."""

    most: int = 1000
    idle_s: float = math.inf
    tells_lifetime: bool = False
    revokes: bool = True
    refreshes: bool = True
    rotates: bool = False
    renewal_status: int = 200
    revocation_status: int = 200
    refusal: tuple[int, Any] | None = None
    passwords: int = 0
    renewals: int = 0
    sessions: dict[str, tuple[str, float]] = field(default_factory=dict)
    unfinished: set[str] = field(default_factory=set)
    """Tokens whose login has yet to fetch the profile. Their idle time starts then, so that a slow login succeeds."""

    def __call__(self, request: BaseHTTPRequestHandler, body: str) -> Reply:
        step, form = request.path.rpartition("/")[2], dict(parse_qsl(body))
        if step == "token":
            return self._log_in(form) if form["grant_type"] == "password" else self._renew(form["refresh_token"])
        if step == "userinfo":
            return self._profile(request.headers["authorization"].split()[1])
        if step == "revocation":
            if self.revocation_status == 200:
                self.sessions.pop(form["token"], None)
            return self.revocation_status, {}
        offered = ("token", "userinfo", "revocation") if self.revokes else ("token", "userinfo")
        return 200, {f"{name}_endpoint": f"{ISSUER}/{name}" for name in offered}

    def _profile(self, token: str) -> Reply:
        if token in self.unfinished and token in self.sessions:
            self.unfinished.remove(token)
            self.sessions[token] = self.sessions[token][0], time.monotonic()
        return (200, {"sub": "1"}) if self._lives(token) else (401, {})

    def _lives(self, token: str) -> bool:
        return token in self.sessions and time.monotonic() - self.sessions[token][1] < self.idle_s

    def _log_in(self, form: dict[str, str]) -> Reply:
        self.passwords += 1
        if self.refusal:
            return self.refusal
        granted = self._grant(str(uuid.uuid4()), form["username"])
        self.unfinished.add(granted["access_token"])
        held = self.sessions.copy()  # another thread may revoke one meanwhile
        for token in [token for token, (user, _) in held.items() if user == form["username"]][: -self.most]:
            self.sessions.pop(token, None)
        return 200, granted

    def _renew(self, token: str) -> Reply:
        if not self._lives(token):
            return 400, {"error": "invalid_grant", "error_description": "Session not active"}
        granted = self._grant(str(uuid.uuid4()) if self.rotates else token, self.sessions.pop(token)[0])
        status, self.renewal_status = self.renewal_status, 200
        self.renewals += 1
        return status, granted

    def _grant(self, token: str, user: str) -> dict[str, Any]:
        self.sessions[token] = user, time.monotonic()
        told = {"access_token": token, "refresh_token": token if self.refreshes else ""}
        lifetime = "refresh_expires_in" if self.refreshes else "expires_in"
        return told | ({lifetime: self.idle_s} if self.tells_lifetime else {})
