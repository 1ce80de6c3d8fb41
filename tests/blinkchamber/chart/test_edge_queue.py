"""The edge's PostgreSQL entrance on a real HAProxy: clients queue when all of PgPool's processes are busy."""

from __future__ import annotations

import csv
import re
import socket
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path

import httpx
import pytest

from chaosblink.waiting import until
from tests.support.chart.running_edge import running_edge

PGPOOL, OTHER = "127.77.2.1", "127.77.2.2"
SSL_REQUEST = bytes.fromhex("0000000804d2162f")


class Pgpool:
    """Answers each client with the number of earlier clients, and the edge's check as a full PgPool does."""

    def __init__(self, address: str = PGPOOL) -> None:
        self.address, self.greeted = address, 0
        self.start()

    def start(self) -> None:
        """Accept connections."""
        self.listening = socket.create_server((self.address, 5432), backlog=50)
        threading.Thread(target=self.accept, daemon=True).start()

    def stop(self) -> None:
        """Refuse connections."""
        self.listening.shutdown(socket.SHUT_RDWR)
        self.listening.close()

    def accept(self) -> None:
        """Serve until closed."""
        while True:
            try:
                link, _ = self.listening.accept()
            except OSError:
                return
            threading.Thread(target=self.serve, args=[link], daemon=True).start()

    def serve(self, link: socket.socket) -> None:
        """One connection."""
        with link:
            try:
                while said := link.recv(64):
                    self.greeted += said != SSL_REQUEST
                    link.sendall(b"E: too many clients" if said == SSL_REQUEST else b"%d" % self.greeted)
            except OSError:
                return


@pytest.fixture
def pgpool() -> Iterator[Pgpool]:
    made = Pgpool()
    yield made
    made.stop()


@pytest.fixture
def share() -> int:
    """How many of PgPool's processes the edge may use."""
    return 2


@pytest.fixture
def edge(pgpool: Pgpool, tmp_path: Path, share: int) -> Iterator[dict[str, int]]:  # noqa: ARG001
    """The ports of an edge in front of a PgPool."""
    with running_edge(tmp_path, PGPOOL=f"pgpool-0={PGPOOL}", PGPOOL_CHILDREN=str(share + 5)) as ports:
        until(lambda: connected(ports["POSTGRESQL"]).close() is None, 10, "the edge serves")
        yield ports


@pytest.fixture
def entrance(edge: dict[str, int]) -> int:
    """The port for PostgreSQL."""
    return edge["POSTGRESQL"]


@pytest.fixture
def metrics(edge: dict[str, int]) -> int:
    """The edge's metrics port."""
    return edge["METRICS"]


def connected(port: int, timeout: float = 4) -> socket.socket:
    """A client that has introduced itself."""
    client = socket.create_connection(("127.0.0.1", port), timeout=timeout)
    client.sendall(b"hello")
    return client


def metric(metrics: int, server: str) -> dict[str, str]:
    """Return the edge's metric for one PgPool server, or for the whole backend (`BACKEND`)."""
    lines = httpx.get(f"http://127.0.0.1:{metrics}/;csv").text.lstrip("# ").splitlines()
    (found,) = [line for line in csv.DictReader(lines) if (line["pxname"], line["svname"]) == ("pgpool", server)]
    return found


def test_a_client_waits_for_its_turn_and_costs_nothing_when_it_gives_up(
    pgpool: Pgpool, entrance: int, metrics: int
) -> None:
    inside = [connected(entrance) for _ in range(2)]
    assert all(client.recv(9) for client in inside)
    for _ in range(5):
        connected(entrance).close()
    waiting = connected(entrance)
    until(lambda: metric(metrics, "BACKEND")["qcur"] == "1", 4, "the edge notices who has given up")
    known = pgpool.greeted
    inside.pop().close()
    assert waiting.recv(9) == b"%d" % (known + 1)


def test_a_full_pgpool_is_up(entrance: int, metrics: int) -> None:  # noqa: ARG001
    """Its sessions would be cut otherwise."""
    until(lambda: metric(metrics, "pgpool-0")["check_status"] == "L7OK", 5, "the check of PgPool succeeds")


@pytest.mark.parametrize("share", [40])
def test_every_client_is_served_soon_after_pgpool_returns(
    pgpool: Pgpool, entrance: int, metrics: int, share: int
) -> None:
    """This includes clients that were waiting for a retry when the edge marked PgPool as down."""
    served = threading.Barrier(share + 1, timeout=10)

    def client() -> None:
        while True:
            with suppress(OSError), connected(entrance, 30) as link:
                if link.recv(9):
                    break
        served.wait()

    pgpool.stop()
    for _ in range(share):
        threading.Thread(target=client, daemon=True).start()
    until(lambda: metric(metrics, "pgpool-0")["status"].startswith("DOWN"), 10, "the edge notices that PgPool is down")
    pgpool.start()
    served.wait()


def test_clients_wait_while_both_pgpools_restart(pgpool: Pgpool, tmp_path: Path) -> None:
    """They arrive before a check has failed. HAProxy cuts only those that connect just as it marks a PgPool down."""
    other = Pgpool(OTHER)
    with running_edge(tmp_path, PGPOOL=f"pgpool-0={PGPOOL} pgpool-1={OTHER}") as ports, ThreadPoolExecutor(20) as pool:

        def served() -> bool:
            with suppress(OSError), connected(ports["POSTGRESQL"], 10) as link:
                return bool(link.recv(9))
            return False

        def both_are(status: str) -> bool:
            return all(metric(ports["METRICS"], name)["status"] == status for name in ("pgpool-0", "pgpool-1"))

        until(lambda: served() and both_are("UP"), 10, "the edge serves")
        pgpool.stop()
        other.stop()
        clients = [pool.submit(served)]
        until(lambda: metric(ports["METRICS"], "BACKEND")["wredis"] != "0", 4, "the first client is refused")
        clients += [pool.submit(served) for _ in range(19)]
        until(lambda: both_are("DOWN"), 4, "the edge notices that both are down")
        pgpool.start()
        failed = sum(not client.result() for client in clients)
    cut = re.findall(r"WARNING.* Server pgpool/\S+ is DOWN.* (\d+) sessions active", (tmp_path / "log").read_text())
    assert len(cut) == 2
    assert failed <= sum(map(int, cut))
