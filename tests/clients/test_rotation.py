"""Clients read a secret's file again when they are refused, and stores notice that their service has moved."""

import asyncio
import time
from dataclasses import replace
from types import SimpleNamespace

import pytest
import redis

from chaosblink.clients import stores
from chaosblink.clients.connections import Attempt
from chaosblink.clients.spec import PathSpec, Spec
from chaosblink.clients.stores.store import LockedOut, Obstacle, RunRequirements
from chaosblink.components import asking
from chaosblink.instances import Instance, Service, split_hosts
from chaosblink.platforms import logs
from chaosblink.platforms.file import platform_file, rotation
from chaosblink.platforms.hosts import accounts
from chaosblink.products.postgresql import check
from tests.support.servers.loopback import HERE, PASSWORD
from tests.support.servers.vault_servers import BAO, Vaults
from tests.support.user_commands import written


def store_with(folder, name, port, url="", **settings):
    """Return a store whose password came from a file, which now has the next one."""
    kind, copy = name.partition("-")[0], folder / "copy"
    copy.write_text(PASSWORD)
    (folder / "source").write_text((url or "{}").format("the-next-one") + "\n")
    rotation.note_source(str(copy), "file:source", str(folder), url and kind)
    services = {kind: Service(HERE, port, settings, {"password": str(copy)})}
    return stores.store_named(
        Spec("run", str(folder), [], [Instance("one", kind, 0, HERE, port, "")], services=services), name
    )


def survives(store, rotate, stock_clients):
    writer = store.writer(PathSpec(f"{store.name}/fresh", 0, 30_000))
    observer = store.server.question.link(store.servers[0], store.spec.known)
    writes = [store.stock_client(name) for name in stock_clients]

    async def use():
        await writer.operate(Attempt("id", 0, time.monotonic_ns(), 30))
        assert (await asking._ask_and_close(observer, 30))[1] is None
        for write in writes:
            write()
        assert {PASSWORD, "the-next-one"} <= set(logs.secrets_of(store.spec.services))

    asyncio.run(use())
    rotate()
    asyncio.run(use())
    assert store.service.value("password") == "the-next-one"


@pytest.mark.parametrize("url", ["", "DATABASE_URL=postgresql://turning:{}@localhost/chaos"])
def test_postgresqls_clients_take_the_new_password(postgresql, administrator, tmp_path, url):
    def rotate():
        administrator.execute("ALTER ROLE turning PASSWORD 'the-next-one'")
        administrator.execute("SELECT pg_terminate_backend(pid, 9000) FROM pg_stat_activity WHERE usename = 'turning'")

    administrator.execute(f"CREATE ROLE turning LOGIN PASSWORD '{PASSWORD}'; CREATE SCHEMA AUTHORIZATION turning")
    store = store_with(tmp_path, "postgresql", postgresql.port, url, username="turning", dbname="chaos", tables="a_")
    try:
        survives(store, rotate, store.stock_clients)
    finally:
        administrator.execute("DROP SCHEMA turning CASCADE; DROP ROLE turning")


@pytest.mark.parametrize("owner", ["lasting", ""])
def test_postgresqls_clients_take_the_next_leased_account(postgresql, administrator, tmp_path, owner):
    def lease(name, password):
        administrator.execute(f"CREATE ROLE {name} LOGIN PASSWORD '{password}' VALID UNTIL '2200-1-1' IN ROLE lasting")
        administrator.execute(f"ALTER ROLE {name} SET role {owner or 'none'}")
        (tmp_path / "url").write_text(f"postgresql://{name}:{password}@{HERE}:{postgresql.port}/chaos")

    def rotate():
        administrator.execute("SELECT pg_terminate_backend(pid, 9000) FROM pg_stat_activity WHERE usename = 'first'")
        administrator.execute("DROP ROLE first")

    administrator.execute("CREATE ROLE lasting; CREATE SCHEMA AUTHORIZATION lasting")
    try:
        lease("first", PASSWORD)
        entry = {"processes": {"one": f"{HERE}:{postgresql.port}"}, "service": "file:url"}
        part = platform_file.read(written(tmp_path, {"postgresql": entry}), only_read=True)["postgresql"]
        server = SimpleNamespace(entry=part.written | {"directory": str(tmp_path)})
        services = {"postgresql": accounts.service_of(part, server, tmp_path)}
        servers = [Instance("one", "postgresql", 0, HERE, postgresql.port, "")]
        store = stores.store_named(Spec("run", str(tmp_path), [], servers, services=services), "postgresql")
        with store._route.connect() as link:
            [concern] = check._check_password_expiry(link, store._route, RunRequirements(10**10, 30))
        assert isinstance(concern, Obstacle) is not bool(owner)
        if owner:
            lease("second", "the-next-one")
            survives(store, rotate, store.stock_clients)
            store.clean(servers[0])
    finally:
        administrator.execute("DROP SCHEMA lasting CASCADE; DROP ROLE IF EXISTS first, second, lasting")


def test_the_clients_of_redis_take_the_new_password(redis_server, tmp_path):
    def rotate():
        with redis.Redis(HERE, redis_server.port, password=PASSWORD) as link:
            link.config_set("requirepass", "the-next-one")
            link.client_kill_filter(_type="normal")

    survives(store_with(tmp_path, "redis-1", redis_server.port, endpoint="yes"), rotate, ["redis-py"])


def listing(store, *servers):
    return stores.store_named(replace(store.spec, instances=[*servers]), store.name)


def test_a_master_that_only_the_sentinels_know_is_named(redis_server, replica, sentinel, tmp_path):
    store = store_with(tmp_path, "redis-1", redis_server.port)
    (tmp_path / "none").touch()
    store.spec.services["sentinel"] = Service(settings={"master": "set-1"}, files={"password": str(tmp_path / "none")})
    master, asked = store.servers[0], Instance("s", "sentinel", 0, HERE, sentinel.port, "")
    for proxy in (HERE, ""):
        store.spec.services["redis"] = replace(store.service, address=proxy)
        assert listing(store, master, asked).unlisted_leader() is None
        assert (
            listing(store, replace(master, port=replica.port), asked).unlisted_leader().name == f"{HERE}:{master.port}"
        )


def test_a_new_primary_is_named_even_without_our_tables(postgresql, administrator, tmp_path):
    store = store_with(tmp_path, "postgresql", postgresql.port, username="chaos", dbname="chaos", tables="moved_")
    assert store.unlisted_leader() is None
    moved = listing(store, replace(store.servers[0], port=1))
    with pytest.raises(LockedOut, match=f"moved to {HERE}:{postgresql.port}.*copy the tables"):
        moved.unlisted_leader()
    administrator.execute("CREATE TABLE moved_ops AS SELECT 'run' AS run, 'found' AS id")
    leader = moved.unlisted_leader()
    assert moved.ids(leader) == ["found"]
    moved.clean(leader)
    assert administrator.execute("SELECT to_regclass('moved_ops')").fetchone() == (None,)


@pytest.mark.long
@pytest.mark.skipif(not BAO, reason="needs OpenBao")
def test_vaults_clients_take_the_new_token_and_name_an_unlisted_leader(tmp_path):
    async def write(writer):
        await writer.open()
        await writer.operate(Attempt("id", 0, time.monotonic_ns(), 30))
        await writer.close()

    with Vaults(tmp_path).running() as vaults:
        servers = [Instance(name, "vault", 0, *split_hosts(at)[0], "") for name, at in vaults.addresses.items()]
        (copy := tmp_path / "copy").write_text("revoked")
        rotation.note_source(str(copy), "file:token", str(tmp_path))
        service = Service(servers[0].address, servers[0].port, {"mount": "secret", "host": HERE}, {"token": str(copy)})
        store = stores.store_named(Spec("run", str(tmp_path), [], servers, services={"vault": service}), "vault")
        with pytest.raises(LockedOut, match="our token"):
            store.unlisted_leader()
        stock = store.stock_client("hvac")
        asyncio.run(write(store.writer(PathSpec("vault/persistent", 0, 30_000, connections=1))))
        assert stock().id
        assert store.unlisted_leader() is None
        leader = vaults.ask("v1", "sys/leader").json()["leader_address"].removeprefix("http://")
        others = [each for each in servers if vaults.addresses[each.name] != leader]
        assert listing(store, *others).unlisted_leader().name == leader
