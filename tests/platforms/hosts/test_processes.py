"""Redis with Sentinel as processes on this machine, where the servers differ only in their ports."""

import asyncio
import os
import shlex
import shutil
import signal
from contextlib import suppress
from pathlib import Path

import pytest
import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

from chaosblink.clients import workload
from chaosblink.clients.connections import Attempt
from chaosblink.clients.paths import make_client
from chaosblink.clients.spec import PathSpec
from chaosblink.history import read_events
from chaosblink.injection import ended_early
from chaosblink.waiting import until
from tests.support import user_commands
from tests.support.claims import free_port
from tests.support.servers.redis_servers import PASSWORD, on_loopback, until_steady
from tests.support.user_commands import call, in_use, injected, one_round, written

pytestmark = pytest.mark.skipif(not shutil.which("redis-server"), reason="needs redis-server")
needs_haproxy = pytest.mark.skipif(not shutil.which("haproxy"), reason="needs haproxy")
needs_root = pytest.mark.skipif(bool(os.geteuid()) or not shutil.which("nft"), reason="needs root and nft")


@pytest.fixture(scope="module")
def servers(tmp_path_factory):
    with on_loopback(tmp_path_factory.mktemp("redis")) as running:
        yield running


@pytest.fixture
def file(servers, tmp_path):
    content, sentinels = servers
    until_steady(sentinels)
    return written(tmp_path, content)


def client(instance):
    return redis.Redis(
        instance.address, instance.port, password=PASSWORD, socket_timeout=1, retry=Retry(NoBackoff(), 0)
    )


@pytest.mark.long
def test_a_killed_process_that_need_not_stay_down_runs_again_at_once(file):
    with in_use(file) as target, injected(target, "kill", "redis/replica") as effect:
        [victim] = effect.victims
        assert target.servers[victim.instance][1].lifetime().pid != victim.pid


def test_a_freeze_that_somebody_else_ends_has_lapsed(file, caller, tmp_path):
    caller("CHAOSBLINK_ROUND", tmp_path)
    with in_use(file) as target, injected(target, "pause", "redis/replica") as effect:
        ended_early.record_lapsed_faults(target)
        os.kill(effect.victims[0].pid, signal.SIGCONT)
        ended_early.record_lapsed_faults(target)
    events = [event.data["event"] for event in read_events(tmp_path / "timeline.jsonl") if event.kind == "fault"]
    assert events == ["injecting", "bitten", "lapsed", "reverted", "healed"]


@needs_root
@pytest.mark.parametrize("clients", [True, False])
@pytest.mark.long
def test_a_partition_cuts_off_one_process_and_no_other(file, servers, clients):
    with in_use(file) as target:
        with injected(target, "isolate", "redis/replica", clients=clients) as effect:
            [victim] = effect.victims
            [cut_off] = [each for each in target.instances() if each.name == victim.instance]
            others = [each for each in target.instances("redis") if each != cut_off]
            until(lambda: all(client(each).ping() for each in others), 20, "the other servers answer")
            sentinel = redis.Redis(*servers[1][0], decode_responses=True)

            def seen_down():
                return [each["port"] for each in sentinel.sentinel_slaves("mymaster") if each["is_sdown"]]

            # After a stall of 2 s, a Sentinel judges nothing for 30 s (TILT).
            until(lambda: seen_down() == [cut_off.port], 70, "a Sentinel misses only this replica")
            if clients:
                with pytest.raises(redis.TimeoutError):
                    client(cut_off).ping()
            else:
                until(client(cut_off).ping, 20, "it still answers the clients")
        until(client(cut_off).ping, 20, "it answers again")
    assert victim.place["token"] not in call("nft", "list", "tables")
    assert not [pid for pid in (victim.pid, "self") if "chaosblink-" in Path(f"/proc/{pid}/cgroup").read_text()]


@pytest.fixture
def behind_proxy(servers, tmp_path):
    """The file's content with a real HAProxy in front of the master, which is Redis's service."""
    content, sentinels = servers
    until_steady(sentinels)
    host, port = redis.Sentinel(sentinels).discover_master("mymaster")
    (config := tmp_path / "haproxy.cfg").write_text(
        f"listen a\nbind {host}:{(door := free_port())}\nserver a {host}:{port}\n"
    )
    start = ["haproxy", "-D", "-n", "50", "-f", str(config), "-p", str(pid_file := tmp_path / "proxy.pid")]
    call(*start)
    proxy = {"processes": ["proxy"], "pid_file": str(pid_file), "start": shlex.join(start)}
    yield content | {"redis": content["redis"] | {"service": f"{host}:{door}"}, "servers": {"proxy": proxy}}
    os.kill(int(pid_file.read_text()), signal.SIGKILL)


@needs_root
@needs_haproxy
@pytest.mark.parametrize("said", [{}, pytest.param({"client": False}, marks=pytest.mark.long)])
def test_a_partition_spares_the_proxy_unless_the_file_says_otherwise(behind_proxy, tmp_path, said):
    behind_proxy["servers"]["proxy"] |= said
    with in_use(written(tmp_path, behind_proxy)) as target:
        spec = workload.client_spec(target, "proxied", tmp_path, [])
        writer, attempt = (
            make_client(spec, PathSpec("redis-1/fresh", 0, 1000 if said else 20_000)),
            Attempt("a", 0, 0, 0),
        )
        with injected(target, "isolate", "redis/master", clients=False) as effect, suppress(redis.TimeoutError):
            asyncio.run(writer.operate(attempt))
    assert attempt.server == ("" if said else effect.victims[0].instance)


@pytest.mark.long
@pytest.mark.parametrize("fault", ["kill", "freeze", pytest.param("isolate", marks=needs_root)])
def test_a_round_breaks_the_master_and_reports(file, fault):
    done, _, verdicts = one_round(file, f"redis-master-{fault}")
    assert user_commands.is_proven(verdicts), done.stdout
