"""The Longhorn stand-in's servers on loopback addresses, started by their own scripts, and a client of the volume."""

from __future__ import annotations

import contextlib
import hashlib
import itertools
import json
import os
import signal
import socket
import struct
import subprocess
import sys
import urllib.error
import urllib.request
from pathlib import Path

from blinkchamber.components.storage import GIVEN_UP_S, PING_S
from blinkchamber.locations import CHART
from chaosblink.waiting import until

SIZE = 64 * 2**20
NBD_PORT, STATE_PORT = 10809, 9501
REQUEST, READ, WRITE = 0x25609513, 0, 1
NUMBERS = itertools.count(os.getpid() % 200 * 10)
"""Each volume has addresses of its own, since tests run side by side."""


class Server:
    """One server that is not restarted automatically."""

    def __init__(self, folder: Path, component: str, name: str, address: str, **more: str) -> None:
        self.name, self.address, self.data = name, address, folder / name
        self._script = CHART / "files" / component / "start.sh"
        self._log = folder / f"{name}.log"
        own = {"INSTANCE": name, "ADDRESS": address, "DATA": str(self.data), "FILES": str(self._script.parent)}
        self._variables = {"PATH": os.environ["PATH"] + ":/usr/sbin:/sbin", "PYTHON": sys.executable, **own, **more}
        self._process: subprocess.Popen[bytes] | None = None

    def start(self) -> None:
        with self._log.open("ab") as log:
            self._process = subprocess.Popen(
                [self._script], env=self._variables, stdout=log, stderr=log, start_new_session=True
            )

    def signal(self, number: signal.Signals) -> None:
        assert self._process is not None
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self._process.pid, number)
        if number == signal.SIGKILL:
            self._process.wait()

    def kill(self) -> None:
        self.signal(signal.SIGKILL)

    @property
    def log(self) -> str:
        return self._log.read_text()

    @property
    def command(self) -> str:
        assert self._process is not None
        return Path(f"/proc/{self._process.pid}/cmdline").read_text()


class Volume:
    """A controller and three replicas."""

    def __init__(self, folder: Path) -> None:
        net = f"127.91.{next(NUMBERS) % 256}"
        self.replicas = [
            Server(folder, "replica", f"replica-{n}", f"{net}.{n + 1}", PORT=str(NBD_PORT), VOLUME_SIZE=str(SIZE))
            for n in range(3)
        ]
        places = " ".join(f"{each.name}={each.address}" for each in self.replicas)
        more = {
            "PORT": str(STATE_PORT),
            "REPLICA_SERVERS": places,
            "PING_S": str(PING_S),
            "GIVEN_UP_S": str(GIVEN_UP_S),
        }
        self.controller = Server(folder, "volume", "volume-0", f"{net}.9", **more)

    def start(self) -> None:
        for server in (*self.replicas, self.controller):
            server.start()
        self.until_whole()

    def kill(self) -> None:
        for server in (self.controller, *self.replicas):
            server.kill()

    def states(self) -> dict[str, str]:
        try:
            with urllib.request.urlopen(f"http://{self.controller.address}:{STATE_PORT}/status", timeout=2) as answer:
                return dict(json.load(answer)["replicas"])
        except (OSError, urllib.error.URLError):
            return {}

    def until_whole(self) -> None:
        """Wait for the replicas that run now, because the controller needs a moment to notice a restart."""

        def whole() -> bool:
            exports = json.loads((self.controller.data / "replicas.json").read_text())
            attached = all(exports[each.name] in each.command for each in self.replicas)
            return attached and list(self.states().values()) == ["RW"] * 3

        until(whole, 120, "three replicas are whole", every=0.1)

    def checksums(self) -> set[str]:
        return {hashlib.sha256((each.data / "volume.raw").read_bytes()).hexdigest() for each in self.replicas}


class Client:
    """Reads and writes the volume over NBD, one request after the other."""

    def __init__(self, volume: Volume) -> None:
        self._socket = socket.create_connection((volume.controller.address, NBD_PORT), timeout=30)
        self._stream = self._socket.makefile("rwb")
        self._read(18)
        name = b"volume"
        self._send(struct.pack(">I8sII", 3, b"IHAVEOPT", 1, len(name)) + name)
        self._read(10)

    def write(self, offset: int, data: bytes) -> None:
        self._ask(WRITE, offset, len(data), data)

    def read(self, offset: int, length: int) -> bytes:
        self._ask(READ, offset, length, b"")
        return self._read(length)

    def close(self) -> None:
        for each in (self._stream, self._socket):  # the connection ends with the last of them
            with contextlib.suppress(OSError):
                each.close()

    def _ask(self, command: int, offset: int, length: int, data: bytes) -> None:
        self._send(struct.pack(">IHHQQI", REQUEST, 0, command, 1, offset, length) + data)
        _, error, _ = struct.unpack(">IIQ", self._read(16))
        if error:
            raise OSError(error, "the volume refuses")

    def _send(self, data: bytes) -> None:
        self._stream.write(data)
        self._stream.flush()

    def _read(self, length: int) -> bytes:
        data = self._stream.read(length)
        if len(data) < length:
            raise ConnectionError("the volume ended the connection")
        return data
