"""The webmail: Roundcube on php-fpm, which also checks passwords for the fronts."""

from __future__ import annotations

import struct

from blinkchamber.components.deployed import Deployed, Group
from chaosblink.components.server import Answer, Known, Line
from chaosblink.instances import Instance

BEGIN_REQUEST, PARAMS, STDIN = 1, 4, 5
"""Types of FastCGI's records (specification, section 8)."""


def _record(kind: int, content: bytes = b"") -> bytes:
    return struct.pack(">BBHHBB", 1, kind, 1, len(content), 0, 0) + content


def _request(**parameters: str) -> bytes:
    """Return the bytes of a FastCGI request without a body."""
    pairs = b"".join(bytes([len(name), len(text)]) + name.encode() + text.encode() for name, text in parameters.items())
    responder = struct.pack(">HB5x", 1, 0)
    return _record(BEGIN_REQUEST, responder) + _record(PARAMS, pairs) + _record(PARAMS) + _record(STDIN)


class Webmail(Deployed):
    """Queried with php-fpm's ping, which a worker answers."""

    name = "webmail"
    port = 9000
    groups = (Group("webmail", user="www-data"),)
    question = Line(_request(SCRIPT_NAME="/ping", SCRIPT_FILENAME="/ping", REQUEST_METHOD="GET"))

    @classmethod
    def read(cls, reply: bytes, _instance: Instance, _known: Known) -> Answer:
        """active, when a worker answers; the first line is a header."""
        return Answer("active" if b": " in reply else "")
