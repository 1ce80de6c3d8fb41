"""Ports and other numbers that no two test processes use at the same time."""

import fcntl
import os
import secrets
import socket
import tempfile
from contextlib import suppress
from pathlib import Path

PORTS = range(11000, 15000)
"""The kernel gives none of these to an outgoing connection, or to a server that asks for any port."""

_locks = os.open(Path(tempfile.gettempdir(), f"test-claims-{os.geteuid()}"), os.O_CREAT | os.O_WRONLY, 0o600)
_own = set()


def claimed(numbers):
    """Yield the unclaimed numbers in random order. Each locks its byte of a shared file until this process ends."""
    for number in secrets.SystemRandom().sample(numbers, len(numbers)):
        if number in _own:
            continue
        try:
            fcntl.lockf(_locks, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, number)
        except (BlockingIOError, PermissionError):
            continue
        _own.add(number)
        yield number


def free_port():
    """Return a port that stays free on every address until its server starts, and while it restarts."""
    for port in claimed(PORTS):
        with suppress(OSError), socket.socket() as probe:
            probe.bind(("", port))
            return port
    raise OSError("every port for tests is taken")
