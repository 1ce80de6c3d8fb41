"""A client whose login is refused reads the secret's file again, and records no failure."""

import asyncio
import time

import pytest
import redis

from chaosblink.clients import stores
from chaosblink.clients.connections import Attempt
from chaosblink.clients.spec import PathSpec, Spec
from chaosblink.components import asking
from chaosblink.instances import Instance, Service
from chaosblink.platforms import _rotation, logs
from tests.clients.conftest import HERE, PASSWORD


def store_with(folder, name, port, url="", **settings):
    """Return a store whose password came from a file, which now has the next one."""
    kind, copy = name.partition("-")[0], folder / "copy"
    copy.write_text(PASSWORD)
    (folder / "source").write_text((url or "{}").format("the-next-one") + "\n")
    _rotation.note_source(str(copy), "file:source", str(folder), url and kind)
    services = {kind: Service(HERE, port, settings, {"password": str(copy)})}
    return stores.of(Spec("run", str(folder), [], [Instance("one", kind, 0, HERE, port, "")], services=services), name)


def survives(store, rotate, stock_clients):
    writer = store.writer(PathSpec(f"{store.name}/fresh", 0, 30_000))
    observer = store.server.question.link(store.servers[0], store.spec.known)
    writes = [store.stock_client(name) for name in stock_clients]

    async def use():
        await writer.operate(Attempt("id", 0, time.monotonic_ns(), 30))
        assert (await asking._once(observer, 30))[1] is None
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


def test_the_clients_of_redis_take_the_new_password(redis_server, tmp_path):
    def rotate():
        with redis.Redis(HERE, redis_server.port, password=PASSWORD) as link:
            link.config_set("requirepass", "the-next-one")
            link.client_kill_filter(_type="normal")

    survives(store_with(tmp_path, "redis-1", redis_server.port, endpoint="yes"), rotate, ["redis-py"])
