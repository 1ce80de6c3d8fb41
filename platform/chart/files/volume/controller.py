"""The Longhorn stand-in's controller: mirrors a volume to three replicas with QEMU's daemon, like Longhorn's engine.

A write is acknowledged once every attached replica has it. A dead replica is detached at once, a hung one after
`GIVEN_UP_S`; a returning replica is rebuilt from its peers. GET /status reports the state of each replica in Longhorn's
terms.
"""

from __future__ import annotations

import asyncio
import contextlib
import json
import os
import struct
import time
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from aiohttp import web
from qemu.qmp import EventListener, ExecuteError, QMPClient

REPLICA_PORT = VOLUME_PORT = 10809
PING_S, GIVEN_UP_S = float(os.environ["PING_S"]), float(os.environ["GIVEN_UP_S"])
"""Seconds between two pings of a replica, and without an answer until it is dropped."""
ALL_WITHIN_S = 10.0
"""Seconds to wait for all replicas after a total crash; then the newest one that answers is used."""
READ_WRITE, WRITE_ONLY, ERROR = "RW", "WO", "ERR"
"""A replica's states: in sync, being rebuilt, and detached."""
VOLUME, COPYING = "volume", "rebuild"

NBD_MAGIC, OPTION_MAGIC, REPLY_MAGIC = b"NBDMAGIC", b"IHAVEOPT", 0x3E889045565A9
LIST, ABORT, EXPORT = 3, 2, 2
"""Options and the type of a reply in NBD's handshake."""


@dataclass
class Replica:
    """One replica as the controller knows it."""

    name: str
    address: str
    state: str = ERROR
    export: str = ""
    """The name of its current export; "" while it does not answer."""
    node: str = ""
    """The name of its block node in QEMU; "" while it is not attached."""
    answered: float = field(default_factory=time.monotonic)
    answers: int = 0
    """The number of consecutive pings answered under the current name."""


class Lost(Exception):
    """A replica went away while it was rebuilt."""


async def export_of(address: str) -> str:
    """Return the name of a replica's export; OSError, EOFError or TimeoutError when it does not answer."""
    async with asyncio.timeout(PING_S):
        reader, writer = await asyncio.open_connection(address, REPLICA_PORT)
        try:
            await reader.readexactly(len(NBD_MAGIC + OPTION_MAGIC) + 2)
            writer.write(struct.pack(">I8sII", 3, OPTION_MAGIC, LIST, 0))
            _magic, _option, kind, length = struct.unpack(">QIII", await reader.readexactly(20))
            reply = await reader.readexactly(length)
            writer.write(struct.pack(">8sII", OPTION_MAGIC, ABORT, 0))
        finally:
            writer.close()
    if kind != EXPORT:
        raise EOFError
    size = int.from_bytes(reply[:4])
    return reply[4 : 4 + size].decode()


class Record:
    """Which replicas have every acknowledged write, with the names of their exports, on disk."""

    def __init__(self, file: Path) -> None:
        self._file = file

    def read(self) -> dict[str, str]:
        """Return what was written last; nothing for a new volume."""
        return dict(json.loads(self._file.read_text())) if self._file.exists() else {}

    def write(self, in_sync: dict[str, str]) -> None:
        """Replace it, on disk when this returns."""
        part = self._file.with_suffix(".part")
        with part.open("w") as file:
            json.dump(in_sync, file)
            file.flush()
            os.fsync(file.fileno())
        part.replace(self._file)


def first(replicas: list[Replica], in_sync: dict[str, str], waited: bool) -> Replica | None:
    """Return a replica with every acknowledged write to start the volume from, or None if the caller must wait.

    A replica that kept running since it was recorded missed nothing. If all restarted, choose the one written last.
    """
    answering = [each for each in replicas if each.export]
    if not in_sync:  # a new volume: every replica has to be empty
        new = len(answering) == len(replicas) and all(written(each) == 0 for each in answering)
        return answering[0] if new else None
    still_running = [each for each in answering if in_sync.get(each.name) == each.export]
    if still_running:
        return still_running[0]
    recorded = [each for each in answering if each.name in in_sync]
    return max(recorded, key=written) if recorded and (waited or len(recorded) == len(in_sync)) else None


def written(replica: Replica) -> int:
    """Return the time of the replica's last write before it started (ns), or 0. Its export's name begins with that."""
    return int(replica.export.partition("-")[0])


class Controller:
    """One volume's controller. If it cannot continue, it exits with an exception and is restarted."""

    def __init__(self, qmp: QMPClient, replicas: list[Replica], record: Record) -> None:
        self._qmp, self._replicas, self._record = qmp, replicas, record
        self._nodes_made, self._serves, self._changing = 0, False, asyncio.Lock()

    async def run(self, address: str) -> None:
        """Serve the volume at this address, for ever."""
        with self._qmp.listener("QUORUM_REPORT_BAD") as failures:
            async with asyncio.TaskGroup() as tasks:
                for replica in self._replicas:
                    tasks.create_task(self._ping(replica))
                tasks.create_task(self._detach_failed(failures))
                await self._begin(address)
                tasks.create_task(self._rebuild_all())

    async def status(self, _request: web.Request) -> web.Response:
        """Report the state of each replica; 503 until the volume is served."""
        states = {each.name: each.state for each in self._replicas}
        return web.json_response({"replicas": states}, status=200 if self._serves else 503)

    async def _begin(self, address: str) -> None:
        in_sync, began, chosen = self._record.read(), time.monotonic(), None
        while chosen is None:
            await asyncio.sleep(0.1)
            chosen = first(self._replicas, in_sync, time.monotonic() - began > ALL_WITHIN_S)
        # A new volume needs no rebuild while its file system is created.
        begins = [chosen] if in_sync else self._replicas
        print(f"the volume begins with {', '.join(each.name for each in begins)}", flush=True)
        nodes = [await self._connect(each) for each in begins]
        members = {"children": nodes, "vote-threshold": 1, "read-pattern": "fifo"}
        await self._qmp_command("blockdev-add", {"driver": "quorum", "node-name": VOLUME, **members})
        for replica, node in zip(begins, nodes, strict=True):
            replica.node, replica.state = node, READ_WRITE
        self._save_record()
        # One client at a time: mounting a file system twice destroys it.
        listener = {"type": "inet", "data": {"host": address, "port": str(VOLUME_PORT)}}
        await self._qmp_command("nbd-server-start", {"addr": listener, "max-connections": 1})
        export = {"type": "nbd", "id": VOLUME, "node-name": VOLUME, "name": VOLUME, "writable": True}
        await self._qmp_command("block-export-add", export)
        self._serves = True

    async def _ping(self, replica: Replica) -> None:
        while True:
            try:
                export = await export_of(replica.address)
            except TimeoutError:
                replica.answers = 0
                if replica.state != ERROR and time.monotonic() - replica.answered >= GIVEN_UP_S:
                    await self._give_up(replica)
            except (OSError, EOFError):
                await self._gone(replica, "")
            else:
                if export != replica.export:
                    await self._gone(replica, export)
                replica.answered, replica.answers = time.monotonic(), replica.answers + 1
            await asyncio.sleep(PING_S if replica.state == READ_WRITE else PING_S / 4)

    async def _gone(self, replica: Replica, export: str) -> None:
        """Handle the death of an attached replica's process; `export` belongs to its successor."""
        replica.export, replica.answers = export, 0
        await self._detach(replica, "is dead")

    async def _give_up(self, replica: Replica) -> None:
        """Disconnect a replica that blocks all writes."""
        print(f"{replica.name} has not answered for {GIVEN_UP_S:g} s", flush=True)
        if replica.state == READ_WRITE:  # after the cut, writes continue without it
            replica.state = ERROR
            self._save_record()
        cut = ("ss", "--kill", "--tcp", "dst", replica.address, "dport", "=", str(REPLICA_PORT))
        process = await asyncio.create_subprocess_exec(*cut, stdout=asyncio.subprocess.DEVNULL)
        await process.wait()
        await self._detach(replica, "hangs")

    async def _detach_failed(self, failures: EventListener) -> None:
        async for event in failures:
            data: Any = event["data"]
            for replica in self._replicas:
                if replica.node == data["node-name"]:
                    await self._detach(replica, "failed")

    async def _detach(self, replica: Replica, why: str) -> None:
        async with self._changing:
            if not replica.node:
                return
            node, replica.node, replica.state, replica.answers = replica.node, "", ERROR, 0
            if not any(each.node for each in self._replicas):
                raise RuntimeError(f"{replica.name}, the last replica, {why}")
            print(f"{replica.name} {why} and is detached", flush=True)
            self._save_record()
            await self._qmp_command("x-blockdev-change", {"parent": VOLUME, "child": await self._slot(node)})
            await self._qmp_command("blockdev-del", {"node-name": node})

    async def _slot(self, node: str) -> str:
        """Return the volume's name for a member, which QEMU numbers by itself."""
        graph: Any = await self._qmp_command("x-debug-query-block-graph")
        names = {each["id"]: each["name"] for each in graph["nodes"]}
        edges = [each for each in graph["edges"] if names[each["parent"]] == VOLUME and names[each["child"]] == node]
        return str(edges[0]["name"])

    async def _rebuild_all(self) -> None:
        while True:
            for replica in self._replicas:
                # A thawed process first completes its old writes; only then may new ones follow.
                if replica.state == ERROR and not replica.node and replica.answers > 1:
                    try:
                        await self._rebuild(replica)
                    except (ExecuteError, Lost) as error:
                        print(f"{replica.name} was not rebuilt: {error}", flush=True)
                    finally:
                        replica.state = READ_WRITE if replica.node else ERROR
                        self._save_record()
            await asyncio.sleep(PING_S / 4)

    async def _rebuild(self, replica: Replica) -> None:
        """Copy the volume while writes continue, then attach the replica."""
        began, replica.state = time.monotonic(), WRITE_ONLY
        copy = await self._connect(replica)
        try:
            with self._qmp.listener(("BLOCK_JOB_READY", "BLOCK_JOB_COMPLETED", "BLOCK_JOB_CANCELLED")) as job:
                how = {"sync": "full", "copy-mode": "write-blocking"}
                await self._qmp_command("blockdev-mirror", {"job-id": COPYING, "device": VOLUME, "target": copy, **how})
                if (await job.get())["event"] != "BLOCK_JOB_READY":
                    raise Lost("it failed during the copy")
                try:
                    async with self._changing:
                        node = await self._connect(replica)
                        await self._qmp_command("x-blockdev-change", {"parent": VOLUME, "node": node})
                        replica.node = node
                finally:
                    await self._qmp_command("block-job-cancel", {"device": COPYING})
                    await job.get()
        finally:
            await self._qmp_command("blockdev-del", {"node-name": copy})
        print(f"{replica.name} was rebuilt within {time.monotonic() - began:.1f} s", flush=True)

    async def _connect(self, replica: Replica) -> str:
        self._nodes_made += 1
        node = f"{replica.name}-{self._nodes_made}"
        server = {"type": "inet", "host": replica.address, "port": str(REPLICA_PORT)}
        await self._qmp_command(
            "blockdev-add", {"driver": "nbd", "node-name": node, "server": server, "export": replica.export}
        )
        return node

    def _save_record(self) -> None:
        self._record.write({each.name: each.export for each in self._replicas if each.state == READ_WRITE})

    async def _qmp_command(self, command: str, arguments: dict[str, Any] | None = None) -> Any:
        return await self._qmp.execute(command, arguments)


async def main() -> None:
    """Serve until this process or the daemon ends."""
    variables = os.environ
    addresses = dict(server.split("=") for server in variables["REPLICA_SERVERS"].split())
    qmp, socket = QMPClient(VOLUME), Path("qmp.sock")
    socket.unlink(missing_ok=True)
    await qmp.start_server(str(socket))
    daemon = ["qemu-storage-daemon", "--chardev", f"socket,id=qmp,path={socket}", "--monitor", "chardev=qmp"]
    process = await asyncio.create_subprocess_exec("setpriv", "--pdeathsig", "KILL", *daemon)
    await qmp.accept()
    controller = Controller(qmp, [Replica(*server) for server in addresses.items()], Record(Path("replicas.json")))
    site = web.Application()
    site.add_routes([web.get("/status", controller.status)])
    runner = web.AppRunner(site, access_log=None)
    await runner.setup()
    await web.TCPSite(runner, variables["ADDRESS"], int(variables["PORT"])).start()
    serving = asyncio.ensure_future(controller.run(variables["ADDRESS"]))
    await asyncio.wait({serving, asyncio.ensure_future(process.wait())}, return_when=asyncio.FIRST_COMPLETED)
    with contextlib.suppress(ProcessLookupError):
        process.kill()
    if serving.done():
        serving.result()


if __name__ == "__main__":
    asyncio.run(main())
