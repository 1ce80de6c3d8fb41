"""The rules of Redis and Sentinel on real servers, and the command that applies them."""

import hashlib
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import xml.etree.ElementTree as ElementTree
from contextlib import ExitStack, contextmanager
from importlib.metadata import EntryPoint
from pathlib import Path

import psutil
import pytest
import redis

from chaosblink.components.rules import LOSS, rule
from chaosblink.components.shared_calls import SharedCalls
from chaosblink.system import plugins
from chaosblink.waiting import until
from tests.support.claims import free_port
from tests.support.hosts.podman import CONTAINERS_CONF, STORAGE_CONF
from tests.support.hosts.redis_commands import client, send
from tests.support.kubernetes import forwarding_api
from tests.support.rule_checks import Rules
from tests.support.servers.declared_servers import SentinelSet
from tests.support.servers.redis_servers import NAMES, PASSWORD, Machines, on_loopback, until_steady
from tests.support.user_commands import call, holds, one_round

pytestmark = pytest.mark.skipif(not shutil.which("redis-server"), reason="needs redis-server")
SOUND = "CONFIG SET appendonly yes min-replicas-to-write 1"


@contextmanager
def only_read(link):
    """Demand that the server's own record of commands shows our questions, and nothing else."""
    with link.monitor() as monitor:
        yield
        link.echo("end")
        seen = {line.split()[0].upper() for line in iter(lambda: monitor.next_command()["command"], "ECHO end")}
    assert (
        {"INFO"}
        <= seen - {"PING", "PUBLISH", "SUBSCRIBE", "SELECT"}
        <= {"INFO", "ROLE", "AUTH", "HELLO", "CLIENT", "COMMAND"}
    )
    assert link.info()["rdb_changes_since_last_save"] == 0


def knows_all(content, name):
    """A Sentinel asks the master for its replicas only every 10 s."""
    with client(content, name, "sentinel") as sentinel:
        linked = [each for each in sentinel.sentinel_slaves("mymaster") if each["master-link-status"] == "ok"]
        return (sentinel.info()["master0"]["sentinels"], len(linked)) == (3, 2)


@pytest.fixture(scope="module")
def content(tmp_path_factory):
    with on_loopback(tmp_path_factory.mktemp("redis")) as (made, _):
        until(lambda: all(client(made, name).info()["master_link_status"] == "up" for name in NAMES[1:]), 60, "linked")
        until(lambda: all(knows_all(made, name) for name in NAMES), 60, "the Sentinels know every server")
        send(made, NAMES, "SENTINEL SET mymaster down-after-milliseconds 25000")  # no failover on a busy machine
        send(made, NAMES, SOUND)
        send(made, NAMES, "CONFIG REWRITE")
        yield made


@pytest.fixture
def rules(content, tmp_path):
    return Rules(tmp_path, content)


def test_sound_servers_are_ready_and_nothing_is_written(rules, content, tmp_path):
    with only_read(client(content, "r1")):
        said, found = rules.command(0, "--verbose")
    assert said.startswith("If redis-r1 dies, redis-r2 or redis-r3 takes over and may lose writes. READY")
    assert all(name in said for name in found)
    assert not holds(tmp_path, PASSWORD)
    assert not (tmp_path / "state").exists()


@pytest.mark.parametrize(
    ("name", "servers", "command", "bad", "good", "cause"),
    [
        ("redis-candidate", NAMES[1:], "CONFIG SET replica-priority", 0, 100, "0 on every replica"),
        ("redis-lone-master", ["r2"], "CONFIG SET min-replicas-to-write", 0, 1, "is 0 on r"),
        ("redis-persistence", ["r1"], "CONFIG SET appendonly", "no", "yes", "is no on redis-r1"),
        ("redis-masterauth", ["r1"], "CONFIG SET masterauth", "''", PASSWORD, "of redis-r1 is empty"),
        ("redis-masterauth", ["r1"], "CONFIG SET masterauth", "old", PASSWORD, "wrong for redis-r2, redis-r3"),
        ("redis-spare-replica", NAMES, "CONFIG SET min-replicas-to-write", 2, 1, "a new master has 1 replica"),
        ("redis-same-settings", ["r3"], "CONFIG SET maxmemory-policy", "allkeys-lru", "noeviction", "but allkeys-lru"),
        ("redis-users", ["r1"], "ACL", "SETUSER shop on >x", "DELUSER shop", "shop is missing on redis-r2"),
        ("redis-users", ["r1"], "ACL SETUSER default", ">new", "<new", "passwords of the user default differ"),
        ("sentinel-quorum", NAMES, "SENTINEL SET mymaster quorum", 4, 2, "NOQUORUM"),
        ("sentinel-timeout", NAMES, "SENTINEL SET mymaster down-after-milliseconds", 30000, 25000, "is 30000"),
    ],
    ids=lambda value: "right" if value == PASSWORD else None,
)
def test_a_rule_objects_until_the_setting_is_fixed(rules, content, name, servers, command, bad, good, cause):
    send(content, servers, f"{command} {bad}")
    with rules.until_fixed(name, cause):
        send(content, servers, f"{command} {good}")


def test_a_snapshot_that_cannot_be_saved(rules, content):
    link = client(content, "r1")
    snapshot = Path(link.config_get("dir")["dir"], "dump.rdb")
    snapshot.unlink(missing_ok=True)
    snapshot.mkdir()
    link.bgsave()
    with rules.until_fixed("redis-saving", "rdb_last_bgsave_status of redis-r1 is err"):
        snapshot.rmdir()
        link.bgsave()


def test_a_frozen_server_is_a_finding_and_lets_no_rule_pass_for_it(rules, content):
    pids = [client(content, "r3", kind).info()["process_id"] for kind in content]
    try:
        for pid in pids:
            os.kill(pid, signal.SIGSTOP)
        found = rules.command(1)[1]
    finally:
        for pid in pids:
            os.kill(pid, signal.SIGCONT)
    assert all(f"{kind}-r3 is silent" in found[f"{kind}-in-service"]["why"] for kind in content)
    assert found["redis-masterauth"]["status"] == "unknown"
    rules.command(0)


def test_every_output_has_the_finding_and_the_reason_for_turning_a_rule_off(rules, tmp_path):
    rules.content["redis"]["back_within"] = "5s"
    rules.content["rules_off"] = {"redis-persistence": "Only a <b>cache</b>"}
    said, found = rules.command(1)
    page, junit = (tmp_path / "out/index.html").read_text(), ElementTree.parse(tmp_path / "out/junit.xml")
    [failure], [skipped] = junit.findall(".//failure"), junit.findall(".//skipped")
    assert re.search(r"NOT READY \d+ of \d+ rules hold, 1 broken, 1 turned off", said)
    for key in ("why", "effect", "fix", "experiment"):
        assert all(found["sentinel-timeout"][key] in text for text in (said, page, failure.text))
    assert all("Only a <b>cache</b>" in text for text in (said, skipped.text))
    assert "Only a &lt;b&gt;cache" in page


@pytest.mark.parametrize(
    ("off", "line"),
    [
        ({"redis-persistance": "a cache"}, "did you mean redis-persistence?"),
        ({"redis-persistence": True}, "it takes a reason"),
        (["redis-persistence"], "it takes a reason for each rule"),
    ],
)
def test_a_rule_is_turned_off_only_by_its_name_and_with_a_reason(rules, off, line):
    rules.content["rules_off"] = off
    assert line in rules.command(2)[0]


def test_a_wrong_password_is_bad_input(rules, caller):
    caller("WRONG", "not-the-password")
    rules.content = {"redis": rules.content["redis"] | {"account": {"password": "env:WRONG"}}}
    said = rules.command(2)[0]
    assert said.endswith("); correct the account in the platform file")
    assert said.count("is silent") == 1


def test_a_rule_without_its_right_names_a_grant_that_works(rules, content):
    send(content, NAMES, f"ACL SETUSER reader on >{PASSWORD} +info +role")
    rules.content["redis"]["username"] = "reader"
    said, found = rules.command(2)
    assert "it is not known whether a server takes over. INCONCLUSIVE" in said
    rules.command(2)
    for grant in {each["fix"] for each in found.values() if each["status"] == "not checked"}:
        send(content, NAMES, grant.split("`")[1])
    rules.command(0)


@rule("redis-eviction", LOSS, "Old keys make room", effect="writes fail", fix="evict", experiment="redis-master-kill")
def eviction(servers):
    policies = servers.each(lambda component, server: component.client(server).info()["maxmemory_policy"])
    yield from (f"{name} never evicts" for name, policy in policies.items() if policy == "noeviction")


@rule("redis-faulty", LOSS, "It works", effect="", fix="", experiment="")
def faulty(_servers):
    raise RuntimeError("a bug")


def test_a_plug_in_adds_rules(rules, monkeypatch):
    points = [*plugins._entry_points(), EntryPoint("ours", __name__, "chaosblink.rules")]
    monkeypatch.setattr(plugins, "_entry_points", lambda: points)
    monkeypatch.setattr(plugins, "_by_name", plugins._by_name.__wrapped__)
    said = rules.command(1)[0]
    assert "redis-r1 never evicts" in said
    assert "Unknown: redis-faulty Reason: a bug" in said


def test_an_endpoint_is_not_called_ready(rules, content):
    rules.content = {"redis": {"endpoint": content["redis"]["processes"]["r1"], "account": content["redis"]["account"]}}
    with only_read(client(content, "r1")):
        assert "INCONCLUSIVE 2 of" in rules.command(2)[0]


def test_pods_are_reached_through_the_api(rules, content, monkeypatch):
    """The master does not listen on its pod's loopback."""
    ports = {name: int(address.split(":")[1]) for name, address in content["redis"]["processes"].items()}
    pods = {name: {ports["r1"]: port} for name, port in ports.items()} | {"r1": {}}
    rules.content = {"redis": forwarding_api.ENTRY | {"port": ports["r1"]}}
    with forwarding_api.serving(monkeypatch, pods, PASSWORD) as api:
        assert re.search("INCONCLUSIVE .* names no Sentinels", rules.command(2, "--context", "mine")[0])
        until(lambda: api.commands and all(each.returncode == 0 for each in api.commands), 30, "the relays end")
        api.refused |= {"portforward", "exec"}
        assert "pods/portforward in shop" in rules.command(2, "--context", "mine")[0]


@pytest.mark.long
@pytest.mark.skipif(bool(os.geteuid()) or not shutil.which("sshd"), reason="needs root and sshd")
def test_machines_whose_sentinels_must_all_agree(tmp_path):
    def set_quorum(number):
        for address in machines.sentinels:
            redis.Redis(*address).sentinel_set("mymaster", "quorum", number)

    with tempfile.TemporaryDirectory() as folder, Machines(Path(folder)).running() as machines:
        until_steady(machines.sentinels)
        rules = Rules(tmp_path, machines.content)
        set_quorum(3)
        with rules.until_fixed("sentinel-placement", "3 Sentinels must agree, but r1 leaves 2"):
            set_quorum(2)
        with only_read(redis.Redis(machines.addresses["r1"], password=PASSWORD)):
            assert "rules hold, 2 broken" in rules.command(1)[0]


@pytest.mark.long
@pytest.mark.skipif(bool(os.geteuid()) or not shutil.which("podman"), reason="needs root and Podman")
def test_containers_of_which_one_is_stopped(tmp_path, caller):
    """Their only files are this machine's Redis and its libraries."""
    ports, program = {"first": free_port(), "second": free_port()}, shutil.which("redis-server")
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(ignore_cleanup_errors=True)))
        for name, text in {"CONTAINERS_CONF": CONTAINERS_CONF, "CONTAINERS_STORAGE_CONF": STORAGE_CONF}.items():
            (folder / name).write_text(text.format(folder=folder).replace('"overlay"', '"vfs"'))
            caller(name, folder / name)
        (root := folder / "root").mkdir()
        call("cp", "--parents", program, *re.findall(r"/\S+", call("ldd", program)), root)
        for name, port in ports.items():
            settings = f"--bind 127.0.0.1 --port {port} --repl-diskless-sync-delay 0"
            settings += f" --replicaof 127.0.0.1 {ports['first']}" if name == "second" else ""
            call("podman", "run", "-d", "--name", name, "--network=host", "--rootfs", root, program, *settings.split())
            stack.callback(call, "podman", "rm", "--force", "--time=0", name)
        rules = Rules(tmp_path, {"redis": {"containers": list(ports), "engine": "podman", "port": ports}})
        rules.until("redis-in-service", "pass")
        with only_read(redis.Redis("127.0.0.1", ports["first"])):
            assert "rules hold, 2 broken" in rules.command(1)[0]
        call("podman", "kill", "second")
        assert "first has no working replica" in rules.command(1)[0]


@pytest.mark.long
@pytest.mark.parametrize(
    ("name", "command", "promise"),
    [
        ("redis-masterauth", "CONFIG SET masterauth ''", "redundant"),
        ("redis-persistence", "SENTINEL SET mymaster down-after-milliseconds 25000", "nothing-acknowledged-is-lost"),
    ],
)
def test_the_prediction_comes_true(tmp_path, name, command, promise):
    with on_loopback(tmp_path) as (content, sentinels):
        until_steady(sentinels)
        send(content, NAMES if command.startswith("SENTINEL") else ["r1"], command)
        send(content, ["r1"], "CONFIG REWRITE")
        rules = Rules(tmp_path, content)
        rules.content["redis"]["redundant_within"] = "30s"
        judged = one_round(rules.file, rules.until(name, "fail").experiment)[2]
        assert {verdict for each, verdict in judged.items() if promise in each} == {"fail"}, judged
        if name == "redis-masterauth":
            assert client(content, "r1").info()["master_link_status"] == "down"


NO_CONFIG = {"redis": ['rename-command CONFIG ""']}


@pytest.mark.long
@pytest.mark.parametrize(
    ("name", "declared", "cause"),
    [
        ("redis-candidate", {"settings": {"redis": ["replica-announce-port $closed"]}}, "reaches no replica"),
        (
            "redis-candidate",
            {
                "servers": 4,
                "watch": "127.0.0.1 $r4",
                "settings": {"r4": ["replicaof no one"]},
                "entries": {"redis": {"without": ["r4"]}},
            },
            "which is not r1",
        ),
        ("redis-promotion", {"settings": NO_CONFIG}, "the Sentinels need CONFIG, which r2 has disabled"),
        ("redis-room", {"then": ["r2: CONFIG SET maxmemory 1"]}, "r2 holds more than its maxmemory"),
        ("redis-service", {"entries": {"redis": {"service": "127.0.0.1:$closed"}}}, "does not answer"),
        ("redis-service", {"entries": {"redis": {"service": "127.0.0.1:$r2"}}}, "does not always lead to r1"),
        ("redis-service", {"entries": {"redis": {"service": "127.0.0.1:$r1"}}}, "the address of r1 itself"),
        ("sentinel-certificate", {"tls": True, "then": ["s3: certify 1", "s3: kill", "s3: start"]}, "of s3 expires"),
    ],
)
def test_a_set_whose_servers_all_work_is_not_ready(tmp_path, name, declared, cause):
    with SentinelSet(tmp_path, **declared).running() as servers:
        assert cause in Rules(tmp_path, servers.content()).until(name, "fail").why


@pytest.mark.long
def test_a_sentinels_account_gets_the_grants_that_it_lacks(rules, content):
    def on_all(command):
        for name in NAMES:
            client(content, name, "sentinel").execute_command(*command.split())

    on_all(f"ACL SETUSER reader on >{PASSWORD} +role +ping +sentinel|get-master-addr-by-name")
    rules.content["sentinel"] |= {"username": "reader", "account": content["redis"]["account"]}
    for _ in ("its view", "its users"):
        on_all(rules.until("sentinel-quorum", "not checked").fix.split("`")[1])
    rules.until("sentinel-quorum", "pass")
    on_all("ACL DELUSER reader")


@pytest.mark.long
def test_two_sentinels_in_the_pods_of_their_servers(tmp_path, monkeypatch):
    with SentinelSet(
        tmp_path,
        servers=2,
        sentinels=2,
        logins={"redis": ("default", PASSWORD)},
        settings={
            "redis": [f"requirepass {PASSWORD}", f"masterauth {PASSWORD}"],
            "sentinel": [f"sentinel auth-pass mymaster {PASSWORD}"],
        },
    ).running() as servers:
        pods = {f"r{n}": {6379: servers.ports[f"r{n}"], 26379: servers.ports[f"s{n}"]} for n in (1, 2)}
        sentinel = {key: forwarding_api.ENTRY[key] for key in ("namespace", "selector")}
        with forwarding_api.serving(monkeypatch, pods, PASSWORD):
            said = Rules(tmp_path, {"redis": forwarding_api.ENTRY, "sentinel": sentinel}).command(
                1, "--context", "mine"
            )[0]
    assert "2 Sentinels must agree, but r1 leaves 1" in said


@pytest.mark.long
def test_a_command_that_gets_little_cpu_calls_no_server_silent(tmp_path):
    """As soon as it connects, it is stopped for longer than a server has to answer."""
    with SentinelSet(tmp_path, tls=True).running() as servers:
        words = ["conformance", "--platform", Rules(tmp_path, servers.content()).file, "--output", tmp_path / "out"]
        with psutil.Popen([sys.executable, "-m", "chaosblink", *words], stdout=subprocess.PIPE, text=True) as command:
            until(command.net_connections, 60, "it connects", every=0.001)
            command.suspend()
            with pytest.raises(psutil.TimeoutExpired):
                command.wait(8)
            command.resume()
            assert "\nREADY" in command.stdout.read()


@pytest.mark.long
def test_questions_that_wait_for_a_core_get_more_time():
    def starved():
        os.sched_setaffinity(0, core)  # this thread only
        os.setpriority(os.PRIO_PROCESS, 0, 10)
        while time.thread_time() < 0.2:
            hashlib.sha256(bytes(1 << 20))  # without Python's lock, as when CAs are loaded
        return "answered"

    core = {min(os.sched_getaffinity(0))}
    with subprocess.Popen(["sh", "-c", "while :; do :; done"]) as rival:
        try:
            os.sched_setaffinity(rival.pid, core)
            calls = SharedCalls(1)
            assert calls.result(calls.start(calls.retry_if_stalled, starved)) == "answered"
        finally:
            rival.kill()
