"""What a platform file says about the stock clients: their timeouts, and which of them are judged."""

from types import SimpleNamespace

import pytest

from chaosblink.clients import applications
from chaosblink.clients.spec import Spec
from chaosblink.instances import Instance
from chaosblink.platforms.file import platform_file
from chaosblink.products.postgresql import applications as postgresql
from chaosblink.products.redis import applications as redis
from chaosblink.system.text_files import FileError
from tests.support.described.promises import promised
from tests.support.described.shop_file import written


def spec_of(folder, kind, query="", keys=""):
    text = f"{kind}: {{containers: [db], service: '{kind}://127.0.0.1:1/?{query}', {keys}}}"
    part = platform_file.read(written(folder, text))[kind]
    service = part.for_clients(part.product.values(part.written, {}, {}), ("127.0.0.1", 1), "db", folder)
    server = Instance(name="db", component=kind, address="127.0.0.1", port=1, ordinal=0, node="")
    return Spec("run", str(folder), [], [server], services={kind: service})


@pytest.mark.parametrize(
    ("query", "expected"),
    [
        ("", {}),
        ("tcp_user_timeout=3000&keepalives_idle=1", {"tcp_user_timeout": "3000", "keepalives_idle": "1"}),
        ("connectTimeout=2&socketTimeout=4", {"connect_timeout": "2", "tcp_user_timeout": "4000"}),
    ],
)
def test_postgresqls_clients_have_only_the_urls_timeouts(tmp_path, monkeypatch, query, expected):
    monkeypatch.setattr(postgresql, "own_sweeper", lambda: SimpleNamespace(name="ours"))
    options = postgresql._connection_options(spec_of(tmp_path, "postgresql", query))
    assert {key: value for key, value in options.items() if "timeout" in key or "keepalives" in key} == expected


def test_redis_py_has_the_timeouts_of_the_url_and_the_entry(tmp_path, monkeypatch):
    options = {}
    monkeypatch.setattr(redis, "_append_new_id", lambda _, client: options.update(client.get_connection_kwargs()))
    redis.redis_client(spec_of(tmp_path, "redis", "socket_timeout=0.5", "socket_connect_timeout: 1.5"))()
    assert (options["socket_timeout"], options["socket_connect_timeout"]) == (0.5, 1.5)


@pytest.mark.parametrize(
    ("keys", "expected"),
    [
        ("", ["psycopg_pool", "SQLAlchemy"]),
        ("libraries: [sqlalchemy]", ["psycopg_pool (unused)", "SQLAlchemy"]),
        ("libraries: []", ["psycopg_pool (unused)", "SQLAlchemy (unused)"]),
    ],
)
def test_other_libraries_still_write_but_are_marked(tmp_path, keys, expected):
    found = applications.stock_client_factories(spec_of(tmp_path, "postgresql", keys=keys))
    assert list(found) == [f"postgresql/{each}" for each in expected]


def test_a_library_without_a_stock_client_is_refused(tmp_path):
    with pytest.raises(FileError, match=r"no stock client uses pgx; choose from \[psycopg_pool, SQLAlchemy\]"):
        spec_of(tmp_path, "postgresql", keys="libraries: [pgx]")


@pytest.mark.parametrize("named", ["SQLAlchemy", ""])
def test_stock_clients_have_a_promise_only_if_one_is_used(tmp_path, named):
    found = promised(tmp_path, f"postgresql: {{containers: [db], service: 'db:5432', libraries: [{named}]}}")
    assert any(each.checker == "applications" for each in found.values()) == bool(named)
