"""Tries connections from an instance's namespace or from the host, to prove what a partition has cut."""

from __future__ import annotations

import ctypes
import errno
import os
import select
import socket
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

from chaosblink.instances import Instance, PlatformError

CLONE_NEWNET = 0x40000000
KERNEL_S = 0.05
"""On a bridge, the kernel answers while the connection is being opened, even if the server is busy or frozen."""


def answering(places: list[Instance], within: float = KERNEL_S, source: Instance | None = None) -> list[str]:
    """Return the names of the instances that packets reach and return from; a refusal is an answer too."""
    with ThreadPoolExecutor(1) as own_thread, ExitStack() as opened:
        sockets = own_thread.submit(_sockets, len(places), source).result()
        waiting = {opened.enter_context(sock): instance for sock, instance in zip(sockets, places, strict=True)}
        results = {sock: sock.connect_ex((instance.address, instance.port)) for sock, instance in waiting.items()}
        deadline = time.monotonic() + within
        while pending := [sock for sock, result in results.items() if result == errno.EINPROGRESS]:
            if not (ready := select.select([], pending, [], max(0.0, deadline - time.monotonic()))[1]):
                break
            results |= {sock: sock.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR) for sock in ready}
        return [waiting[sock].name for sock, result in results.items() if result in (0, errno.ECONNREFUSED)]


def _sockets(count: int, source: Instance | None) -> list[socket.socket]:
    """Move this thread into the instance's namespace for good. A socket stays in the one in which it was made."""
    if source:
        with Path("/run/netns", source.node).open("rb") as namespace:
            if ctypes.CDLL(None, use_errno=True).setns(namespace.fileno(), CLONE_NEWNET):
                raise PlatformError(
                    f"the network of {source.name} cannot be entered: {os.strerror(ctypes.get_errno())}"
                )
    return [socket.socket(socket.AF_INET, socket.SOCK_STREAM | socket.SOCK_NONBLOCK) for _ in range(count)]
