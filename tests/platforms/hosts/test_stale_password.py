"""A stale password causes one failed login, because more could lock the account."""

import os
import signal
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
import redis

from chaosblink.components import passwords
from chaosblink.components.shared_calls import SharedCalls
from tests.support.servers import postgresql_servers, redis_servers
from tests.support.servers.patroni_servers import MISSING
from tests.support.user_commands import chaosblink, written

STALE = {"password": "env:STALE"}
COMMANDS = pytest.mark.parametrize("command", ["check", "run --yes", "conformance"])


def refusal(command, folder, content, caller):
    caller("STALE", "of last year")
    more = ["--output", folder / "out"] if command == "conformance" else []
    done = chaosblink(*command.split(), "--platform", written(folder, content), *more)
    said = done.stdout + done.stderr
    assert (done.returncode > 0, "correct the account" in said) == (True, True), said
    return said


def failed_at_redis(content):
    ports = [int(each.rpartition(":")[2]) for entry in content.values() for each in entry["processes"].values()]
    links = [redis.Redis("127.0.0.1", port, password=redis_servers.PASSWORD, protocol=2) for port in ports]
    return sum(each["count"] for link in links for each in link.acl_log())


@pytest.mark.long
@COMMANDS
def test_redis_and_its_sentinels_refuse_it_once(tmp_path, caller, command):
    with redis_servers.on_loopback(tmp_path) as (content, sentinels):
        redis_servers.until_steady(sentinels)
        stale = {kind: entry | {"account": STALE} if "account" in entry else entry for kind, entry in content.items()}
        refusal(command, tmp_path, stale, caller)
        assert failed_at_redis({kind: entry for kind, entry in content.items() if "account" in entry}) == 1


@pytest.fixture(scope="module")
def postgresql():
    if "postgres" in MISSING:
        pytest.skip("needs PostgreSQL")
    with postgresql_servers.on_loopback(3) as servers:
        servers.sql("db1", "CREATE USER app PASSWORD 'new'")
        for name in servers.ports:
            admitted = "host all app all password\nhost all,replication all all trust\n"
            (servers.folder / name / "pg_hba.conf").write_text(admitted)
            servers.sql(name, "SELECT pg_reload_conf()")
        yield servers


def failed_at_postgresql(servers):
    return sum((servers.folder / f"{name}.log").read_text().count("authentication failed") for name in servers.ports)


@pytest.mark.long
@COMMANDS
def test_postgresql_refuses_it_once(postgresql, tmp_path, caller, command):
    before = failed_at_postgresql(postgresql)
    own = {"username": "app", "account": STALE, "service": [*postgresql.entry["processes"].values()]}
    refusal(command, tmp_path, {"postgresql": postgresql.entry | own}, caller)
    assert failed_at_postgresql(postgresql) - before == 1


@pytest.mark.long
def test_an_endpoint_with_several_hosts_refuses_it_once(postgresql, tmp_path, caller):
    before, hosts = failed_at_postgresql(postgresql), [*postgresql.entry["processes"].values()]
    entry = {"endpoint": f"postgresql://app@{','.join(hosts)}/postgres", "account": STALE}
    refusal("check", tmp_path, {"postgresql": entry}, caller)
    assert failed_at_postgresql(postgresql) - before == 1


@pytest.mark.long
def test_a_stale_password_of_the_administrator_is_refused_once(postgresql, tmp_path, caller):
    caller("STALE", "of last year")
    before, entry = failed_at_postgresql(postgresql), postgresql.entry
    caller("ADMINISTRATOR", "app")
    account = entry.get("account", {}) | {"admin_username": "env:ADMINISTRATOR", "admin_password": "env:STALE"}
    file = written(tmp_path, {"postgresql": entry | {"account": account}})
    done = chaosblink("conformance", "--platform", file, "--output", tmp_path / "out")
    assert failed_at_postgresql(postgresql) - before == 1, done.stdout + done.stderr


@pytest.mark.long
def test_a_frozen_server_keeps_no_other_from_being_read(tmp_path):
    with redis_servers.on_loopback(tmp_path) as (content, sentinels):
        redis_servers.until_steady(sentinels)
        for name in ("r1", "r3"):
            os.kill(int((tmp_path / name / "redis.pid").read_text()), signal.SIGSTOP)
        said = chaosblink("conformance", "--platform", written(tmp_path, content), "--output", tmp_path / "out").stdout
    assert ("redis-r3 is silent" in said, "redis-r2 is" in said, "no answer in time" in said) == (True, False, False)


def log_in(port, sent, error=None, password="word"):
    try:
        with passwords.guard_login("app", password, ("db", port), ConnectionError):
            sent.append(port)
            time.sleep(0.02)  # the server's time, in which other logins could start
            if error:
                raise error
    except OSError as said:
        return str(said)
    return ""


def test_logins_at_the_same_time_wait_for_the_first_answer():
    sent = []
    with passwords.stop_at_first_refusal(), ThreadPoolExecutor() as pool:
        said = [*pool.map(lambda port: log_in(port, sent, OSError("WRONGPASS")), range(4))]
    assert (len(sent), sorted(said)) == (1, ["WRONGPASS", *["not asked, because another server said: WRONGPASS"] * 3])


def test_a_refusal_spares_other_passwords_and_servers_that_have_accepted_it():
    sent = []
    with passwords.stop_at_first_refusal():
        for port, error in ((1, TimeoutError()), (2, None), (3, OSError("WRONGPASS")), (1, None), (2, None), (3, None)):
            log_in(port, sent, error)
        log_in(4, sent, password="another")
    log_in(5, sent)
    assert sent == [1, 2, 3, 2, 4, 5]


def test_the_wait_for_a_turn_does_not_count_against_a_server(monkeypatch):
    monkeypatch.setattr(passwords, "longest_wait_s", lambda: 60)
    calls = SharedCalls(within_s=-30)
    assert calls.result(calls.start(lambda: log_in(1, []))) == ""
