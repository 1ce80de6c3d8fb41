"""Lets all shells on a machine share one ssh connection, because a firewall may allow only a few in a minute."""

from __future__ import annotations

import hashlib
import os
import stat
import subprocess
import threading
from collections import defaultdict
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

LINGERS_S = 10
"""Seconds for which a connection outlasts its last shell."""
_first_logins: defaultdict[tuple[str, ...], threading.Lock] = defaultdict(threading.Lock)
"""By ssh command: the lock that other shells wait for while the first one logs in."""
_sockets: dict[tuple[str, ...], Path | None] = {}
"""By ssh command: the control socket of the shared connection; None if it cannot be shared."""


@contextmanager
def shared(command: list[str], environment: dict[str, str]) -> Iterator[list[str]]:
    """Yield an ssh command that uses the machine's one connection. If there is none yet, other threads wait."""
    key = tuple(command)
    with _first_logins[key]:
        if not ((socket := _sockets.get(key)) and socket.exists()):
            socket = _sockets[key] = _socket(command, environment)
        options = ["-oControlMaster=auto", f"-oControlPath={socket}", f"-oControlPersist={LINGERS_S}"]
        sharing = [command[0], *options, *command[1:]] if socket else command
        if socket and not socket.exists():
            yield sharing
            return
    yield sharing


def end() -> None:
    """End each connection as soon as no shell of any process uses it."""
    for socket in {each for each in _sockets.values() if each and each.exists()}:
        command = ["ssh", "-F", "none", "-O", "stop", "-S", str(socket), "unused"]
        with suppress(OSError, subprocess.TimeoutExpired):
            subprocess.run(command, capture_output=True, check=False, timeout=LINGERS_S)


def _socket(command: list[str], environment: dict[str, str]) -> Path | None:
    """Return the socket for these settings; None if the user shares connections already, or no folder is private."""
    asked = [command[0], "-G", *command[1:]]
    settings = subprocess.run(asked, env=environment, stdin=subprocess.DEVNULL, capture_output=True, check=False).stdout
    if any(line.startswith(b"controlpath ") and line != b"controlpath none" for line in settings.splitlines()):
        return None
    folder = Path(f"/tmp/.chaosblink-ssh-{os.getuid()}")  # the path of a socket must be short
    try:
        folder.mkdir(mode=0o700, exist_ok=True)
        status, network = folder.lstat(), os.fsencode(Path("/proc/self/ns/net").readlink())
    except OSError:
        return None
    if (status.st_uid, status.st_mode) != (os.getuid(), stat.S_IFDIR | 0o700) or not os.access(folder, os.W_OK):
        return None
    return folder / hashlib.sha256(network + settings).hexdigest()[:16]
