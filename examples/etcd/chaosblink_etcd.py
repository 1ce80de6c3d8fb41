"""etcd as a store, through its JSON gateway without TLS or accounts: each id is a key."""

from __future__ import annotations

import json
from base64 import b64decode, b64encode
from typing import Any, ClassVar

import aiohttp

from chaosblink.clients.connections import Attempt, judge
from chaosblink.clients.https import session
from chaosblink.clients.spec import PathSpec
from chaosblink.clients.stores import Store
from chaosblink.components import https
from chaosblink.components.asking import NO_TLS
from chaosblink.components.server import Answer, Http, Known, Page, Server
from chaosblink.history import Outcome
from chaosblink.instances import Instance
from chaosblink.waiting import until


def encoded(text: str) -> str:
    return b64encode(text.encode()).decode()


class Member(Server):
    """One server. Its status names its own id and its leader's."""

    name = "etcd"
    port = 2379
    question = Http("/v3/maintenance/status", body=b"{}")
    leading = "leader"
    working = ("leader", "follower")
    intervals: ClassVar = {"persistent": 50, "fresh": 100}

    @classmethod
    def read(cls, reply: Page, _instance: Instance, _known: Known) -> Answer:
        status = json.loads(reply.body)
        leads = status.get("leader") == status["header"]["member_id"]
        return Answer("leader" if leads else "follower", attached="leader" in status)


class Writer:
    """Puts one key for each attempt, through the Service."""

    op = "put"

    def __init__(self, store: Etcd, path: PathSpec) -> None:
        self._store, self._fresh = store, path.path.endswith("/fresh")

    async def open(self) -> None:
        """Create a client that marks an attempt as sent once it has a connection."""
        self._client = session(self._store.service.address, NO_TLS, limit=0, fresh=self._fresh)

    async def operate(self, attempt: Attempt) -> None:
        url, key = f"http://etcd:{self._store.service.port}/v3/kv/put", encoded(self._store.prefix + attempt.id)
        async with self._client.post(url, json={"key": key}, trace_request_ctx=attempt) as answer:
            await answer.read()
            answer.raise_for_status()

    def verdict(self, error: BaseException, attempt: Attempt) -> tuple[Outcome, str]:
        """No error proves that a write was refused, because a later leader may still commit it."""
        status = isinstance(error, aiohttp.ClientResponseError) and f"http-{error.status}"
        return judge(error, attempt, False, status or type(error).__name__)

    async def close(self) -> None:
        await self._client.close()


class Etcd(Store):
    """The keys below `chaos/RUN/`."""

    server = Member
    scratch = "the keys below chaos/{run}/"

    @property
    def prefix(self) -> str:
        return f"chaos/{self.run}/"

    def writer(self, path: PathSpec, _sweeper: object = None) -> Writer:
        return Writer(self, path)

    def position(self, leader: Instance) -> int:
        return int(self._ask(leader, "maintenance/status")["header"]["revision"])

    def wait(self, follower: Instance, position: int) -> None:
        until(lambda: self.position(follower) >= position, 60, f"revision {position}", every=0.2)

    def ids(self, instance: Instance) -> list[str]:
        """A serializable read is answered from the server's own copy."""
        found = self._ask(instance, "kv/range", **self._range, serializable=True)
        return [b64decode(each["key"]).decode().removeprefix(self.prefix) for each in found.get("kvs", [])]

    def clean(self, leader: Instance) -> None:
        self._ask(leader, "kv/deleterange", **self._range)

    def version(self, instance: Instance) -> str:
        return str(self._ask(instance, "maintenance/status")["version"])

    @property
    def _range(self) -> dict[str, str]:
        return {"key": encoded(self.prefix), "range_end": encoded(self.prefix[:-1] + "0")}  # "0" follows "/"

    def _ask(self, instance: Instance, what: str, **body: Any) -> Any:
        with https.plain(instance.address, instance.port) as client:
            return client.post(f"/v3/{what}", json=body).raise_for_status().json()
