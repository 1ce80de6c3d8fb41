"""Misbehaviour of OpenBao, on three servers behind an edge."""

from __future__ import annotations

import subprocess
import time
from contextlib import suppress

import httpx
import pytest

from blinkchamber.components.vault import HOST
from blinkchamber.local.start_order import set_up_vault
from chaosblink.components import https
from chaosblink.instances import Instance
from chaosblink.judgement.checkers.finding import Finding, ns_to_ms
from chaosblink.judgement.checkers.register import Access, find_contradiction
from chaosblink.waiting import until
from selftest.track_record.trial import WITHIN_S, Trial

SECRET = "/v1/secret/data/chaos/track-record"
EDGE_NOTICES_NS = 4_000_000_000
"""The edge drops a server after two failed checks, up to a second apart, and each check takes some time itself."""
READS = 30


class Register:
    """One secret, and the history of its reads and writes."""

    def __init__(self, trial: Trial, leader: Instance) -> None:
        self._target, self._headers = trial.target, dict[str, str]()
        login = {f"{part}_id": trial.target.secret(f"chaos-{part}-id") for part in ("role", "secret")}
        answer = self._ask(leader, "POST", "/v1/auth/approle/login", login)
        self._headers["X-Vault-Token"] = answer.json()["auth"]["client_token"]
        self.writes: list[Access] = []
        self.reads: list[Access] = []

    def write(self, server: Instance) -> Access:
        """Write a new value; httpx.HTTPError if it is not acknowledged."""
        value = f"value {len(self.writes) + 1}"
        self.writes.append(Access(SECRET, value, True, time.monotonic_ns()))
        self._ask(server, "POST", SECRET, {"data": {"value": value}})
        self.writes[-1] = self.writes[-1]._replace(end=time.monotonic_ns())
        return self.writes[-1]

    def read(self, server: Instance) -> None:
        """Read the value; a read that fails is no part of the history."""
        start = time.monotonic_ns()
        with suppress(httpx.HTTPError):
            value = self._ask(server, "GET", SECRET).json()["data"]["data"]["value"]
            self.reads.append(Access(SECRET, value, False, start, time.monotonic_ns()))

    def _ask(self, server: Instance, method: str, path: str, body: object = None) -> httpx.Response:
        with https.client(self._target, server.address, server.port, host=HOST) as client:
            return client.request(method, path, json=body, headers=self._headers).raise_for_status()


@pytest.mark.values("vault.product=openbao")
def test_isolated_leader(trial: Trial) -> None:
    """A leader that is cut off from its peers steps down, calls itself a healthy standby, and serves old secrets."""
    trial.misconfigure("edge/start.sh", "GET /v1/sys/health", "GET /v1/sys/health?standbyok=true")
    trial.start("vault", "edge")
    set_up_vault(trial.target)
    trial.until_redundant("vault")
    (edge,), (*others, leader) = (
        trial.target.instances("edge"),
        sorted(trial.target.instances("vault"), key=trial.leads),
    )
    secret = Register(trial, leader)
    old = until(lambda: secret.write(edge), WITHIN_S, "a write through the edge succeeds")
    cut_off(trial, leader, others)
    new = until(lambda: secret.write(next(filter(trial.leads, others))), WITHIN_S, "a new leader accepts a write")

    def settled() -> list[Access]:
        secret.read(edge)
        later = [read for read in secret.reads if read.start > new.end + EDGE_NOTICES_NS]
        return later if len(later) >= READS else []

    judged = until(settled, WITHIN_S, f"{READS} reads succeed", every=0.2)
    wrong = find_contradiction([*secret.writes, *judged])
    stale = [ns_to_ms(read.start - new.end) for read in secret.reads if read.value == old.value]
    why = f"{len(stale)} of {len(secret.reads)} reads were stale, up to {max(stale, default=0):g} ms after the write"
    secret.reads.clear()
    secret.read(leader)
    still_serves = [read.value for read in secret.reads] == [old.value]
    trial.told.append(f"asked directly, the old leader {'still serves' if still_serves else 'withholds'} the old value")
    trial.expect(Finding("fail" if wrong else "pass", len(wrong), why), symptom=still_serves)


def cut_off(trial: Trial, server: Instance, peers: list[Instance]) -> None:
    """Drop a server's packets to its peers, in its own namespace. The suite's `isolate` would cut off the edge too."""
    for peer in peers:
        command, variables = trial.target.inside(server, ["ip", "route", "add", "blackhole", peer.address])
        subprocess.run(command, env=variables, check=True)
