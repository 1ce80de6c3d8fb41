"""A MongoDB replica set as a store, through pymongo without TLS: each id is a document."""

from __future__ import annotations

from typing import Any, ClassVar

from pymongo import AsyncMongoClient, MongoClient, errors

from chaosblink.clients.connections import Attempt, judge
from chaosblink.clients.spec import PathSpec
from chaosblink.clients.stores import Settings, Store
from chaosblink.components.entry import Entry
from chaosblink.components.server import Answer, Ask, Call, Known, Position, Server
from chaosblink.history import Outcome
from chaosblink.instances import Instance, Service, authority
from chaosblink.waiting import until

DATABASE = "chaosblink_scratch"


def client_options(servers: list[Instance], service: Service) -> dict[str, Any]:
    """Return how a client finds the primary among several servers, or stays with a single one."""
    account = {name: service.value(name) or None for name in ("username", "password")}
    hosts = [authority(each.address, each.port) for each in servers]
    return {"host": hosts, "directConnection": len(hosts) == 1, **account}


def connect(instance: Instance, service: Service, timeout_s: float) -> MongoClient[Any]:
    """A short search lets a refused connection show before the observer gives up."""
    timeouts: dict[str, Any] = dict.fromkeys(("socketTimeoutMS", "connectTimeoutMS"), 1000 * timeout_s)
    return MongoClient(**client_options([instance], service), **timeouts, serverSelectionTimeoutMS=400)


def role(client: MongoClient[Any]) -> Answer:
    """A primary has the id of its election, which is also in each of its acknowledgements."""
    hello = client.admin.command("hello")
    if hello["isWritablePrimary"]:
        return Answer("primary", identity=str(hello["electionId"]))
    return Answer("secondary" if hello["secondary"] else "recovering", attached="primary" in hello)


def last_write(client: MongoClient[Any]) -> Position:
    """Each term is a log of its own, because an old primary's last writes may be rolled back."""
    op_time = client.admin.command("hello")["lastWrite"]["opTime"]
    return Position(op_time["ts"].time << 32 | op_time["ts"].inc, str(op_time["t"]))


class Keys(Entry):
    """The driver finds the primary by itself, so the entry needs no `service`."""

    has_service = False
    account, optional_account = ("password",), ()


class Member(Server):
    """One member of the set that holds data."""

    name, title, port = "mongodb", "MongoDB", 27017
    entry = Keys
    question = Call(connect, role)
    leading, working = "primary", ("primary", "secondary")
    intervals: ClassVar = {"persistent": 50, "fresh": 200}

    @classmethod
    def position(cls, ask: Ask, _known: Known) -> Position:
        return ask(Call(connect, last_write))


class Writer:
    """Inserts one document for each attempt. A plain command is never retried, and its reply names the primary."""

    op = "insert"

    def __init__(self, store: Mongodb, path: PathSpec) -> None:
        pool = {"maxIdleTimeMS": 1} if path.path.endswith("/fresh") else {}
        options: dict[str, Any] = client_options(store.servers, store.service) | pool
        self._client = AsyncMongoClient[Any](**options, serverSelectionTimeoutMS=path.deadline_ms)
        concern = store.option("write_concern")
        self._run, self._concern = store.run, {"w": int(concern) if concern.isdecimal() else concern}

    async def open(self) -> None:
        await self._client.aconnect()

    async def operate(self, attempt: Attempt) -> None:
        attempt.sent = True
        insert = {"insert": self._run, "documents": [{"id": attempt.id}], "writeConcern": self._concern}
        reply = await self._client[DATABASE].command(insert)
        if failure := reply.get("writeConcernError") or next(iter(reply.get("writeErrors", ())), None):
            raise errors.OperationFailure(failure["errmsg"], failure["code"])
        attempt.server = str(reply["electionId"])

    def verdict(self, error: BaseException, attempt: Attempt) -> tuple[Outcome, str]:
        """Only a write for which no server was found has certainly failed."""
        return judge(error, attempt, isinstance(error, errors.ServerSelectionTimeoutError), type(error).__name__)

    async def close(self) -> None:
        await self._client.close()


class Mongodb(Store):
    """A collection for each round."""

    server = Member
    libraries = ("pymongo",)
    scratch = f"the collection {DATABASE}.{{run}}"
    options: ClassVar = {"write_concern": "majority"}
    names_servers = True

    def writer(self, path: PathSpec) -> Writer:
        return Writer(self, path)

    def position(self, leader: Instance) -> Position:
        with self._connect(leader) as client:
            return last_write(client)

    def wait(self, follower: Instance, position: Position) -> None:
        def arrived() -> bool:
            now = self.position(follower)
            return (int(now.log), now.offset) >= (int(position.log), position.offset)

        until(arrived, self.spec.final_read_deadline_s, "the primary's last write", every=0.5)

    def ids(self, instance: Instance) -> list[str]:
        with self._connect(instance) as client:
            return [document["id"] for document in client[DATABASE][self.run].find()]

    def clean(self, leader: Instance) -> None:
        with self._connect(leader) as client:
            client[DATABASE].drop_collection(self.run)

    def version(self, instance: Instance) -> str:
        with self._connect(instance) as client:
            return str(client.server_info()["version"])

    def settings(self, _leader: Instance) -> Settings:
        return {"write_concern": self.option("write_concern")}

    def _connect(self, instance: Instance) -> MongoClient[Any]:
        return connect(instance, self.service, self.spec.final_read_deadline_s)
