"""Our own clients for Redis. During a fault, they append unique ids to lists on the master, as a Jepsen client would.

A *path* is one way of writing, and has its own list. It finds the master by asking the Sentinels, or goes through a
proxy, which the code calls the *edge*. The engine calls `operate` for each attempt. After an error, `verdict` decides
between `fail`, if nothing can have been written, and `unknown`. Timed paths give up after a deadline, and measure the
outage. *Patient* paths wait for any answer, and so catch a write that a frozen old master acknowledges late.

A *set* is one master with its replicas. The run's `Spec` has the servers' current addresses, and `Kept` is a pool of
connections. A *managed* Redis has only a provider's address, and no Sentinels.
"""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections import defaultdict
from collections.abc import Callable
from weakref import WeakKeyDictionary

from redis.asyncio import Connection
from redis.exceptions import ConnectionError as Lost
from redis.exceptions import RedisError, ResponseError

from chaosblink.clients import quotes
from chaosblink.clients.connections import Attempt, Path, Pool, Refused, judge, rotate_addresses
from chaosblink.clients.spec import PathSpec, Spec, read_secret_file
from chaosblink.components import dns_cache
from chaosblink.history import PATIENT_DIRECT, PATIENT_PLAIN, Outcome, client_kind_of
from chaosblink.instances import Instance, reachable_address, split_hosts
from chaosblink.products.redis.errors import error_code, proves_no_write, short_reason
from chaosblink.products.redis.link import log_in, new_connection, new_endpoint_connection, run_command
from chaosblink.products.redis.route import RedisRoute

ASK_EVERY_S = 0.05
"""The minimum interval between Sentinel queries for one set, so that a failing path does not overload them."""
ANSWER_WITHIN_S = 0.3
"""Time to wait for a dead or frozen Sentinel before trying the next one."""
SHORTEST_IDLE_TIMEOUT_S = 1.0
"""The lowest value of Redis's `timeout`, which an application's account usually cannot read."""


class MasterOfSet:
    """The master of one set, according to the first Sentinel that answers; cached until `doubt`."""

    def __init__(
        self,
        name: str,
        sentinels: Callable[[], list[Instance]],
        password: str,
        username: str = "",
        password_file: str = "",
    ) -> None:
        """`name` is the Sentinels' name of the set, `set-1`; `sentinels` tells where they are now."""
        self._name = name
        self._sentinels = sentinels
        self._password = password
        self._username = username
        self._password_file = password_file
        self._known: tuple[str, int] | None = None
        self._asked = 0.0
        """When we last asked, on the monotonic clock."""
        self._asking = asyncio.Lock()
        self._links: dict[str, Connection] = {}
        self._last: list[str] = []
        """Names of the Sentinels that are asked last, in that order."""

    def doubt(self, address: str = "") -> None:
        """Query again before the next operation, because the master at this address failed one.

        A Sentinel at the same address is asked last. A partition cuts it off together with that master, which it then
        names for as long as the partition lasts.
        """
        self._known = None
        beside = [sentinel for sentinel in self._sentinels() if sentinel.address == address]
        if len(beside) == 1:  # an address that several share is only a host that forwards their ports
            self._ask_last(beside[0])

    async def find(self) -> tuple[str, int]:
        """Return the master's address and port; Refused if no Sentinel knows it, so that nothing was sent."""
        async with self._asking:
            if self._known is None:
                await asyncio.sleep(max(0.0, self._asked + ASK_EVERY_S - time.monotonic()))
                self._asked = time.monotonic()
                self._known = await self._ask()
            if self._known is None:
                raise Refused("no-master")
            return self._known

    async def close(self) -> None:
        """Close the connections to the Sentinels."""
        for link in self._links.values():
            await link.disconnect(nowait=True)

    async def _ask(self) -> tuple[str, int] | None:
        for sentinel in sorted(self._sentinels(), key=self._rank):
            try:
                reply = await self._question(sentinel)
            except (RedisError, OSError):
                await self._forget(sentinel)
                continue
            if isinstance(reply, list) and len(reply) == 2:
                return str(reply[0]), int(reply[1])
        return None

    async def _question(self, sentinel: Instance) -> object:
        link = self._links.get(sentinel.name)
        if link is None:
            link = new_connection(sentinel.address, sentinel.port, self._password, ANSWER_WITHIN_S, self._username)
            self._links[sentinel.name] = link
            self._password = await log_in(link, self._password_file)
        return await run_command(link, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", self._name)

    async def _forget(self, sentinel: Instance) -> None:
        """Close the link and try this Sentinel last from now on."""
        link = self._links.pop(sentinel.name, None)
        if link is not None:
            await link.disconnect(nowait=True)
        self._ask_last(sentinel)

    def _ask_last(self, sentinel: Instance) -> None:
        self._last = [*(name for name in self._last if name != sentinel.name), sentinel.name]

    def _rank(self, sentinel: Instance) -> int:
        """Return a Sentinel's rank in the order of asking."""
        return self._last.index(sentinel.name) if sentinel.name in self._last else -1


def list_key(run: str, path: str) -> str:
    """Return the key of the list that holds the ids of one path in one run."""
    return f"chaos:{run}:{path}"


class RedisPath(Path):
    """The timed paths: over kept connections (`persistent`), or with a new one for each write (`fresh`)."""

    op = "rpush"

    def __init__(self, spec: Spec, path: PathSpec) -> None:
        """ValueError when the spec has no route to Redis."""
        self._spec = spec
        self._route = RedisRoute.of(spec)
        self._stays_open = spec.states("redis", "keeps_idle_connections")
        self._password = read_secret_file(self._route.password_file)
        self._timeout_s = path.deadline_ms / 1e3
        self._key = list_key(spec.run, path.path)
        self._fresh = path.path.endswith("/fresh")
        self._wait = False
        """Whether each write is followed by WAIT."""
        self._master = _master_finder(spec, self._route, path.path)
        self._edges = None if self._master else rotate_addresses(self._route.edge_address)
        """Yields the proxy's addresses in a rotating order."""
        if self._route.managed:
            dns_cache.preload(self._route.edge_address)
        self._kept: Pool[Connection] = Pool(self._connect, path.connections)
        self._behind_edge: WeakKeyDictionary[Connection, str] = WeakKeyDictionary()
        """The server that each connection through the proxy has reached."""
        self._asks_who = self._route.is_proxied and not self._master
        """Whether a new connection asks which server that is."""
        self._idle_since: WeakKeyDictionary[Connection, float] = WeakKeyDictionary()

    async def operate(self, attempt: Attempt) -> None:
        """Append the attempt's id and record the server's address."""
        link = await (self._connect() if self._fresh else self._take())
        is_reusable = False
        try:
            attempt.server = self._server_name(link)
            attempt.sent = True
            await run_command(link, "RPUSH", self._key, attempt.id)
            if self._wait:
                attempt.step = "WAIT"
                await run_command(link, "WAIT", "1", "0")  # for one replica, without a timeout
            is_reusable = True
        finally:
            if not is_reusable:
                self._doubt(link.host)
            await self._release(link, is_reusable)

    async def close(self) -> None:
        """Close idle connections and those to the Sentinels."""
        for link in self._kept.take_all_idle():
            await link.disconnect(nowait=True)
        if self._master:
            await self._master.close()

    def verdict(self, error: BaseException, attempt: Attempt) -> tuple[Outcome, str]:
        """Once sent, only an error reply to the write itself proves that nothing was appended."""
        attempt.said = quotes.without_secrets(str(error), [self._password]) if error_code(error) else ""
        if attempt.step:  # RPUSH succeeded, and only WAIT failed
            return "unknown", f"{attempt.step}:{short_reason(error)}"
        return judge(error, attempt, proves_no_write(error), short_reason(error))

    async def _take(self) -> Connection:
        """Return a kept connection, but none that the server may have closed because it was idle."""
        while True:
            link = await self._kept.take()
            now = time.monotonic()
            idle_s = now - self._idle_since.pop(link, now)
            if self._stays_open or idle_s < SHORTEST_IDLE_TIMEOUT_S:
                return link
            self._kept.drop()
            await link.disconnect(nowait=True)

    def _doubt(self, host: str) -> None:
        """Look for the master again; `host` is how the Sentinels call the one that has failed."""
        if self._master:
            name = self._spec.name_of("redis", host)
            self._master.doubt(
                next((server.address for server in self._spec.instances_of("redis") if server.name == name), host)
            )

    def _server_name(self, link: Connection) -> str:
        """Return the name of the server at the other end of a connection; empty if a proxy hides it."""
        if self._master:
            return self._spec.name_of("redis", link.host, int(link.port))
        return self._behind_edge.get(link, "")

    async def _connect(self) -> Connection:
        if self._master:
            host = ""
            try:
                host, port = await self._master.find()
                return await self._dial(*reachable_address(self._spec.instances_of("redis"), host, port))
            except BaseException:
                self._doubt(host)
                raise
        assert self._edges is not None
        *earlier, last = split_hosts(",".join(next(self._edges)), self._route.edge_port)
        for entrance in earlier:
            with contextlib.suppress(RedisError, OSError):
                return await self._dial(*entrance)
        return await self._dial(*last)

    async def _who_answers(self, link: Connection) -> str:
        """Return the server behind a proxy; empty if the account, the proxy or a Redis before 6.2 does not tell."""
        with contextlib.suppress(ResponseError):
            info = dict(field.split("=", 1) for field in str(await run_command(link, "CLIENT", "INFO")).split())
            return self._spec.name_of("redis", *split_hosts(info["laddr"])[0])
        return ""

    async def _dial(self, address: str, port: int) -> Connection:
        arguments = (address, port, self._password, self._timeout_s, self._route.username)
        link = (
            new_endpoint_connection(*arguments, db=self._route.db)
            if self._route.managed
            else new_connection(*arguments)
        )
        try:
            self._password = await log_in(link, self._route.password_file)
            if self._asks_who:
                self._behind_edge[link] = await self._who_answers(link)
        except BaseException:
            await link.disconnect(nowait=True)
            raise
        return link

    async def _release(self, link: Connection, is_reusable: bool) -> None:
        if is_reusable and not self._fresh:
            self._idle_since[link] = time.monotonic()
            self._kept.give(link)
            return
        if not self._fresh:
            self._kept.drop()
        await link.disconnect(nowait=True)


def _master_finder(spec: Spec, route: RedisRoute, path: str) -> MasterOfSet | None:
    """Return how a path asks the Sentinels for its master; None if it writes through a proxy or an endpoint."""
    store = path.partition("/")[0]
    is_edge_path = store == "redis-master"  # other stores are named after their set, as in `redis-1`
    if is_edge_path or route.managed or (route.is_proxied and client_kind_of(path) != PATIENT_DIRECT):
        return None
    password = read_secret_file(route.sentinel_password_file) if route.sentinel_password_file else ""
    name = route.master or store.replace("redis-", "set-")
    return MasterOfSet(
        name, lambda: spec.instances_of("sentinel"), password, route.sentinel_username, route.sentinel_password_file
    )


ASK_NEXT_SERVER_AFTER_S = 0.3
"""Time to wait for a dead, frozen, isolated or busy server before querying the other one too."""


class RedisReadPath(Path):
    """`redis-<set>/read`: read the length of the writer's list from one server or, if necessary, from both."""

    op = "read"

    def __init__(self, spec: Spec, path: PathSpec) -> None:
        """ValueError when the spec has no route to Redis, or no member of the set."""
        store = path.path.partition("/")[0]
        self._spec = spec
        self._ordinal = int(store.removeprefix("redis-")) - 1  # its set, counted from 0
        self._answered = ""
        """The name of the server that answered last."""
        if not self._members():
            raise ValueError(f"{path.path} needs the members of its set")
        self._route = RedisRoute.of(spec)
        self._password = read_secret_file(self._route.password_file)
        self._timeout_s = path.deadline_ms / 1e3
        self._key = list_key(spec.run, f"{store}/persistent")
        self._links: defaultdict[tuple[str, int], list[Connection]] = defaultdict(list)
        """Idle connections by address and port, which change when a pod is replaced."""

    def _members(self) -> list[Instance]:
        """Return the set's servers where they are now, first the one that answered last."""
        members = [member for member in self._spec.instances_of("redis") if member.ordinal == self._ordinal]
        return sorted(members, key=lambda member: member.name != self._answered)

    async def operate(self, attempt: Attempt) -> None:
        """Query the server that answered last, and the other too if it fails or is slow; the first answer counts.

        Raises the last one's error when none answers.
        """
        attempt.sent = True
        waiting = self._members()
        asked: dict[asyncio.Task[None], Instance] = {}
        failure: BaseException | None = None
        try:
            while waiting or asked:
                if waiting:
                    member = waiting.pop(0)
                    asked[asyncio.create_task(self._ask(member))] = member
                patience = ASK_NEXT_SERVER_AFTER_S if waiting else None
                done, _ = await asyncio.wait(asked, timeout=patience, return_when=asyncio.FIRST_COMPLETED)
                answers = {asked.pop(task).name: task.exception() for task in done}
                for name, failure in answers.items():
                    if failure is None:
                        attempt.server = self._answered = name
                        return
        finally:
            for task in asked:
                task.cancel()
        assert failure is not None
        raise failure

    async def _ask(self, member: Instance) -> None:
        """Use a kept connection or a new one, because Sentinels close a promoted replica's connections."""
        while self._links[member.address, member.port]:
            with contextlib.suppress(Lost):
                await self._read(member, self._links[member.address, member.port].pop())
                return
        link = new_connection(member.address, member.port, self._password, self._timeout_s, self._route.username)
        await self._read(member, link)

    async def _read(self, member: Instance, link: Connection) -> None:
        try:
            self._password = await log_in(link, self._route.password_file)
            await run_command(link, "LLEN", self._key)
        except BaseException:
            await link.disconnect(nowait=True)
            raise
        self._links[member.address, member.port].append(link)

    async def close(self) -> None:
        """Close every idle connection."""
        for links in self._links.values():
            for link in links:
                await link.disconnect(nowait=True)

    def verdict(self, error: BaseException, attempt: Attempt) -> tuple[Outcome, str]:
        """A read without a result has failed, because a read leaves nothing that could appear later."""
        attempt.said = quotes.without_secrets(str(error), [self._password]) if error_code(error) else ""
        return judge(error, attempt, True, short_reason(error))


class PatientRedis(RedisPath):
    """Appends through the edge or at the master that the Sentinels name, and waits until the replica has the write."""

    def __init__(self, spec: Spec, path: PathSpec) -> None:
        super().__init__(spec, path)
        self._kept = Pool(self._connect, path.connections, full=True)
        self._wait = self._route.wait if self._route.managed else client_kind_of(path.path) != PATIENT_PLAIN
        self._asks_who = not self._master and not self._route.managed

    async def _connect(self) -> Connection:
        link = await super()._connect()
        link.socket_timeout = None
        return link
