"""PostgreSQL as people set it up: each case works, or is refused with its cause before the first write."""

import os
import socket
import tempfile
import threading
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

import psycopg
import pytest

from chaosblink.components import server as base
from chaosblink.products.postgresql import check as postgresql_check
from chaosblink.products.postgresql.store import Postgresql
from chaosblink.runs import evidence
from chaosblink.waiting import until
from tests.support.claims import free_port
from tests.support.described.checked import FOLLOWER, LEADER, SERVICE, start
from tests.support.described.checked import check as check
from tests.support.described.checked import orders as orders
from tests.support.described.checked import postgresql as postgresql
from tests.support.described.guest import target_of
from tests.support.described.shop import box

TRIGGER = """
CREATE FUNCTION public.react() RETURNS event_trigger SECURITY DEFINER LANGUAGE plpgsql AS $$ BEGIN {}; END $$;
CREATE EVENT TRIGGER reacts ON {} EXECUTE FUNCTION public.react()
"""
CREATED = "ddl_command_end WHEN TAG IN ('CREATE TABLE')"
PUBLISH = (
    "EXECUTE format('ALTER PUBLICATION feed ADD TABLE %s', "
    "(SELECT object_identity FROM pg_event_trigger_ddl_commands() WHERE object_type = 'table'))"
)


def until_replayed(sql):
    """Wait until the standby has every change of the primary, because the check logs in on both."""
    [(written,)] = sql("SELECT pg_current_wal_lsn()::text")
    until(lambda: sql(f"SELECT pg_last_wal_replay_lsn() >= '{written}'", FOLLOWER)[0][0], 60, "the standby has it")


@pytest.fixture
def own(shop, orders, postgresql):
    """An ordinary account that owns a database; yields its entry, and a function for a superuser's SQL there."""
    sql, port = postgresql
    sql("CREATE USER guest PASSWORD 'password-of-guest'")
    sql("CREATE DATABASE guest OWNER guest")
    until_replayed(sql)
    shop.secret("guest", username="guest", password="password-of-guest", dbname="guest")

    def there(statement):
        with psycopg.connect(host=LEADER, port=port, user="clerk", dbname="guest", autocommit=True) as link:
            cursor = link.execute(statement)
            return cursor.fetchall() if cursor.description else None

    yield {key: orders[key] for key in ("selector", "port", "service")} | {"secret": "guest"}, there
    left = there("SELECT tablename FROM pg_tables WHERE tablename LIKE 'chaos%'")
    sql("DROP DATABASE guest WITH (FORCE)")
    sql("DROP USER guest")
    assert left == []


def checked_after(statement, code, check, own, postgresql):
    entry, there = own
    there(statement)
    until_replayed(postgresql[0])
    return check(code, postgresql=entry)


@pytest.mark.parametrize(
    ("statement", "cause"),
    [
        ("CREATE PUBLICATION feed FOR ALL TABLES", "the publication feed is FOR ALL TABLES"),
        ("CREATE PUBLICATION feed FOR TABLES IN SCHEMA public", "feed is FOR TABLES IN SCHEMA public"),
        ("SELECT pg_create_logical_replication_slot('cdc', 'test_decoding')", "slot cdc decodes every table"),
        (TRIGGER.format("RAISE 'ask the DBA'", "sql_drop"), "ask the DBA; the event trigger reacts runs"),
        (f"CREATE TABLE audit (); {TRIGGER.format('INSERT INTO audit DEFAULT VALUES', CREATED)}", "tables in audit"),
        (f"CREATE PUBLICATION feed; {TRIGGER.format(PUBLISH, CREATED)}", "adds new tables to the publication feed"),
        ("ALTER SCHEMA public OWNER TO clerk", "permission denied for schema public; grant the account CREATE"),
        ("ALTER ROLE guest SET search_path = absent", "no schema has been selected to create in; grant"),
        ("ALTER ROLE guest SET default_transaction_read_only = on", "default_transaction_read_only is on"),
        ("ALTER ROLE guest SET default_transaction_isolation = 'repeatable read'", "isolation is repeatable read"),
        ("ALTER ROLE guest SET default_transaction_isolation = serializable", "serializable mode in a hot standby"),
        ("ALTER ROLE guest SET statement_timeout = '900ms'", "statement_timeout is 900ms"),
        ("ALTER ROLE guest CONNECTION LIMIT 10", "the connection limit of role guest is 10"),
        ("ALTER DATABASE guest CONNECTION LIMIT 10", "the connection limit of database guest is 10"),
        (
            "DO $$ BEGIN EXECUTE format('ALTER ROLE guest VALID UNTIL %L', now() + '2 min'); END $$",
            "the account's password expires at",
        ),
    ],
    ids=lambda text: text[:45],
)
@pytest.mark.long
def test_postgresql_is_refused_before_the_first_write(check, own, postgresql, monkeypatch, statement, cause):
    written = []
    monkeypatch.setattr(Postgresql, "check", lambda *_: written.append("a table"))
    assert cause in checked_after(statement, 2, check, own, postgresql)
    assert not written


@pytest.mark.parametrize(
    ("publication", "cause"),
    [("FOR TABLES IN SCHEMA app", "IN SCHEMA app"), (f"; {TRIGGER.format(PUBLISH, CREATED)}", "adds new tables")],
    ids=["whole schema", "trigger"],
)
def test_a_publication_of_the_named_schema_is_refused(check, own, postgresql, publication, cause):
    own[0]["schema"] = "app"
    statement = f"CREATE SCHEMA app AUTHORIZATION guest; CREATE PUBLICATION feed {publication}"
    assert cause in checked_after(statement, 2, check, own, postgresql)


def test_what_does_not_touch_the_scratch_tables_is_no_obstacle(check, own, postgresql):
    own[1]("SELECT pg_create_logical_replication_slot('subscriber', 'pgoutput')")
    statement = f"""
    CREATE SCHEMA guest AUTHORIZATION guest; CREATE PUBLICATION feed FOR TABLES IN SCHEMA public;
    ALTER ROLE guest SET statement_timeout = '2s'; {TRIGGER.format("NULL", CREATED)}
    """
    assert "warning: postgresql: the event trigger reacts runs" in checked_after(statement, 0, check, own, postgresql)


@pytest.mark.parametrize(
    ("settings", "code", "said"),
    [
        ("pool_mode = transaction\ndefault_pool_size = 2", 0, "writes reach the leader"),
        ("pool_mode = statement", 2, "transaction blocks not allowed in statement pooling mode"),
        ("pool_mode = session\ndefault_pool_size = 5", 2, "takes only 5 more connections (no answer within"),
        ("pool_mode = transaction\nmax_client_conn = 8", 2, "no more connections allowed"),
    ],
)
@pytest.mark.long
def test_a_pooler_must_take_the_clients(check, own, postgresql, shop, monkeypatch, settings, code, said):
    monkeypatch.setattr(postgresql_check, "ANSWER_WITHIN_S", 5 if "no answer" in said else 30)
    entry, port = own[0] | {"schema": "My-shop"}, free_port()  # PgBouncer would refuse it as a search path
    own[1]('CREATE SCHEMA "My-shop" AUTHORIZATION guest; ALTER SCHEMA public OWNER TO clerk')
    until_replayed(postgresql[0])
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(dir="/tmp")))
        folder.chmod(0o755)
        (folder / "users").write_text('"guest" "password-of-guest"\n')
        (folder / "pooler.ini").write_text(
            f"[databases]\nguest = host={LEADER} port={entry['port']}\n[pgbouncer]\nlisten_addr = {SERVICE}\n"
            f"listen_port = {port}\nunix_socket_dir =\nauth_type = trust\nauth_file = {folder}/users\n{settings}\n"
        )
        start(stack, ["/usr/sbin/pgbouncer", *([] if os.getuid() else ["--user=nobody"]), folder / "pooler.ini"])
        until(lambda: socket.create_connection((SERVICE, port)).close() or True, 30, "the pooler listens")
        shop.service("pooler", None, {port: port}, SERVICE)
        assert said in check(code, postgresql=entry | {"service": f"pooler:{port}"})


def test_the_sessions_of_other_applications_count(check, own):
    entry, _ = own
    with ExitStack() as stack:
        for _ in range(80):
            stack.enter_context(psycopg.connect(host=LEADER, port=entry["port"], user="clerk", dbname="postgres"))
        assert "max_connections is 100, which leaves" in check(2, postgresql=entry)


@pytest.fixture
def listener(shop):
    """A port that accepts connections and never answers; yields the socket and an entry for it."""
    shop.secret("app", "username", "password", "dbname")
    with socket.create_server((LEADER, 0)) as server:
        port = server.getsockname()[1]
        shop.service("rw", None, {port: port}, LEADER)
        yield server, {"selector": "orders", "port": port, "service": f"rw:{port}", "secret": "app"}


def test_a_timeout_after_a_connection_is_not_blamed_on_the_network(check, shop, listener, monkeypatch):
    monkeypatch.setattr(base, "REPLY_TIMEOUT_S", 0.5)
    shop.pod("orders-0", "StatefulSet orders", {"orders": ""}, box("db"), address=LEADER)
    said = check(2, postgresql=listener[1])
    assert "its port accepts connections" in said
    assert "NetworkPolic" not in said


def test_a_mesh_that_hangs_up_is_not_a_wrong_certificate(check, shop, listener, monkeypatch):
    monkeypatch.setattr(base, "REPLY_TIMEOUT_S", 30)
    server, entry = listener

    def hang_up():
        with suppress(OSError):
            while True:
                server.accept()[0].close()

    threading.Thread(target=hang_up, daemon=True).start()
    boxes = box("db", entry["port"]), box("istio-proxy")
    shop.pod("orders-0", "StatefulSet orders", {"orders": ""}, *boxes, address=LEADER)
    said = check(2, postgresql=entry)
    server.shutdown(socket.SHUT_RDWR)
    assert "PeerAuthentication" in said
    assert "ca.crt" not in said


@contextmanager
def setting(sql, host, name, value):
    def change(to):
        sql(f"ALTER SYSTEM SET {name} = '{to}'", host)
        sql("SELECT pg_reload_conf()", host)
        until(lambda: sql(f"SHOW {name}", host) == [(to,)], 60, "the setting applies")

    [(before,)] = sql(f"SHOW {name}", host)
    change(value)
    try:
        yield
    finally:
        change(before)


def test_a_delayed_standby_is_named_as_such(check, own, postgresql, monkeypatch):
    monkeypatch.setattr("chaosblink.components.server.MAX_FOLLOWER_LAG_S", 0.5)
    with setting(postgresql[0], FOLLOWER, "recovery_min_apply_delay", "1h"):
        postgresql[0]("SELECT txid_current()")
        assert "(recovery_min_apply_delay is 1h); a round cannot wait for it" in check(2, postgresql=own[0])


@pytest.mark.long
def test_the_server_says_what_a_hanging_write_waits_for(check, own, postgresql, shop, tmp_path):
    check(0, postgresql=own[0])
    target, (sql, port) = target_of(shop, tmp_path), postgresql
    with psycopg.connect(host=LEADER, port=port, user="guest", password="password-of-guest", autocommit=True) as link:
        link.execute("CREATE TABLE chaos_ops ()")

        def hangs():
            link.pgconn.consume_input()
            while not link.pgconn.is_busy():  # the setting reaches commits a moment later
                if not link.pgconn.get_result():
                    link.pgconn.send_query(b"INSERT INTO chaos_ops DEFAULT VALUES")
            return "synchronous_standby_names is nobody" in str(evidence.ask_server_states(target)["obstacles"])

        with setting(sql, LEADER, "synchronous_standby_names", "nobody"):
            assert until(hangs, 60, "a write waits for the standby", every=0.5)
        link.close()
    own[1]("DROP TABLE chaos_ops")
