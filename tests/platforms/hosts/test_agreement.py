"""`check` refuses a file that disagrees with its real servers, and says why without a long wait."""

import os
import signal
import subprocess
import time
from contextlib import ExitStack

import pytest
import redis

from chaosblink.instances import PlatformError
from chaosblink.platforms.file import platform_file
from chaosblink.runs import file_listing, from_file, preflight
from chaosblink.system.text_files import FileError
from chaosblink.waiting import until
from tests.support.claims import free_port
from tests.support.hosts.redis_commands import send
from tests.support.servers import redis_servers
from tests.support.servers.vault_servers import BAO, NAMES, Vaults
from tests.support.user_commands import call, written

needs_vault = pytest.mark.skipif(not BAO, reason="needs OpenBao")


def checked(folder, content):
    said = []
    assert from_file.check("", written(folder, content), said.append) == 0
    return "\n".join(said)


def refusal(folder, content):
    with pytest.raises(PlatformError) as error:
        checked(folder, content)
    return str(error.value)


@pytest.fixture
def lone_redis(tmp_path):
    """Yield a function that starts one server with these options, and returns its entry."""
    with ExitStack() as stack:

        def started(*options):
            port, pid_file = free_port(), tmp_path / "pid"
            words = ["redis-server", "--port", str(port), "--bind", "127.0.0.1", "--pidfile", pid_file, *options]
            stack.callback(stack.enter_context(subprocess.Popen(words, cwd=tmp_path, stdout=subprocess.DEVNULL)).kill)
            until(lambda: redis.Redis("127.0.0.1", port).ping() and pid_file.exists(), 30, "it answers")
            return {"processes": {"a": f"127.0.0.1:{port}"}, "pid_file": str(pid_file), "start": "true"}

        yield started


def test_a_file_that_allows_no_experiment_is_refused(tmp_path, lone_redis):
    assert "nothing can be tried: the platform file describes no sentinel" in refusal(tmp_path, {"redis": lone_redis()})


def test_cluster_mode_is_named_instead_of_the_missing_sentinels(tmp_path, lone_redis):
    entry = lone_redis("--cluster-enabled", "yes", "--cluster-port", str(free_port()))
    assert "a runs in cluster mode" in refusal(tmp_path, {"redis": entry})


def test_a_store_whose_package_is_missing_gets_the_next_step(tmp_path):
    with pytest.raises(FileError, match=r"there is no galera, only .* `uv tool install --with`"):
        platform_file.read(written(tmp_path, {"galera": {"containers": ["a"]}}))


def test_the_list_has_one_line_for_all_that_cannot_run(tmp_path):
    file = written(tmp_path, {"redis": {"endpoint": "127.0.0.1:1"}})
    first, last = file_listing.experiments_table(file, with_reasons=False).splitlines()
    assert first.startswith("redis-failover ")
    _, *refused, absent = file_listing.experiments_table(file).splitlines()
    assert last == f"{len(refused) + int(absent.split()[0])} more cannot be run with this file; add --all to see why"


def without(entry, name):
    return entry | {"processes": {key: value for key, value in entry["processes"].items() if key != name}}


@pytest.fixture(scope="class")
def content(tmp_path_factory):
    with redis_servers.on_loopback(tmp_path_factory.mktemp("redis")) as (content, sentinels):
        redis_servers.until_steady(sentinels)
        yield content


@pytest.mark.long
class TestRedis:
    @pytest.mark.parametrize("kind", ["redis", "sentinel"])
    def test_a_member_that_the_file_lacks_is_named_unless_it_is_counted(self, tmp_path, content, kind):
        fewer = without(content[kind], "r3")
        said = refusal(tmp_path, content | {kind: fewer})
        assert (
            f"{kind}: the servers know members that the file does not name: {content[kind]['processes']['r3']}" in said
        )
        send(content, content["redis"]["processes"], "CONFIG SET appendonly yes")
        send(content, content["redis"]["processes"], "CONFIG REWRITE")
        cache = {"rules_off": {"redis-lone-master": "It is a cache."}}
        assert "warning" not in checked(tmp_path, content | cache | {kind: fewer | {"unlisted": 1}})

    def test_two_names_for_one_port_are_refused(self, tmp_path, content):
        same = content["redis"]["processes"] | {"r2": content["redis"]["processes"]["r1"]}
        assert "have the same address and port" in refusal(
            tmp_path, content | {"redis": content["redis"] | {"processes": same}}
        )

    def test_a_wrong_password_is_refused_without_the_wait_for_a_steady_state(self, tmp_path, content, caller):
        caller("WRONG", "wrong")
        began = time.monotonic()
        said = refusal(tmp_path, content | {"redis": content["redis"] | {"account": {"password": "env:WRONG"}}})
        assert "correct the account" in said
        assert time.monotonic() - began < preflight.STEADY_WITHIN_S


@pytest.fixture(scope="class")
def vaults(tmp_path_factory):
    with Vaults(tmp_path_factory.mktemp("vault")).running(voting=NAMES[:2]) as running:
        yield running


@pytest.mark.long
@needs_vault
class TestVault:
    def test_a_server_that_does_not_vote_is_refused(self, vaults):
        assert "only 2 of 3 servers vote, not v3" in refusal(vaults.folder, vaults.content())

    def test_a_voter_that_the_file_lacks_is_named(self, vaults):
        assert "members that the file does not name: v2;" in refusal(vaults.folder, vaults.content(["v1"]))

    @pytest.mark.parametrize("name", ["v1", "v2"])
    def test_one_servers_address_is_no_service(self, vaults, name):
        said = refusal(vaults.folder, vaults.content(NAMES[:2], service=vaults.addresses[name]))
        assert f"the service is {name}'s own address" in said
        assert f'service: ["{vaults.addresses["v1"]}", "{vaults.addresses["v2"]}"]' in said


@pytest.mark.long
@needs_vault
@pytest.mark.parametrize(("tls", "cause"), [(True, "add ca.crt"), (False, "has no high availability")])
def test_a_vault_with_tls_or_without_failover_is_refused_with_the_cause(tmp_path, tls, cause):
    vaults = Vaults(tmp_path)
    call(
        *[
            "openssl",
            "req",
            "-x509",
            "-newkey",
            "rsa:2048",
            "-nodes",
            "-subj",
            "/CN=v",
            "-keyout",
            "key",
            "-out",
            "crt",
        ],
        cwd=tmp_path,
    )
    secured = 'tls_cert_file = "crt"\ntls_key_file = "key"' if tls else "tls_disable = true"
    listener = f'listener "tcp" {{\naddress = "{vaults.addresses["v1"]}"\n{secured}\n}}'
    (tmp_path / "v1.hcl").write_text(f'storage "inmem" {{}}\n{listener}')
    (tmp_path / "token").write_text("unused")
    with subprocess.Popen([BAO, "server", "-config", "v1.hcl"], cwd=tmp_path, stdout=subprocess.DEVNULL) as server:
        try:
            (tmp_path / "v1.pid").write_text(str(server.pid))
            until(lambda: vaults.ask("v1", "sys/seal-status").status_code, 60, "it answers")
            if not tls:
                key = vaults.ask("v1", "sys/init", secret_shares=1, secret_threshold=1).json()["keys"][0]
                vaults.ask("v1", "sys/unseal", key=key)
            began = time.monotonic()
            assert cause in refusal(tmp_path, vaults.content(["v1"]))
            assert time.monotonic() - began < preflight.STEADY_WITHIN_S
        finally:
            os.kill(server.pid, signal.SIGKILL)
