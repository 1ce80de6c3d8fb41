"""`chaosblink watch` on real servers."""

import json
import os
import re
import shutil
import signal
from pathlib import Path

import pytest
import yaml

from chaosblink.maintenance import unseen_stores
from tests.support.hosts.users_session import session
from tests.support.servers import moving_servers
from tests.support.servers.redis_servers import PASSWORD, on_loopback, until_steady
from tests.support.servers.vault_servers import BAO, Vaults
from tests.support.user_commands import chaosblink, holds, in_use, written

pytestmark = [pytest.mark.skipif(not shutil.which("redis-server"), reason="needs redis-server"), pytest.mark.long]
CARELESS = """
echo once >>starts
echo "I know $(cat servers/password)"
echo '<b>stop all</b>'
kill -9 $(cat servers/*/redis.pid)
rm -f servers/*/dump.rdb
sleep 1
for each in servers/*/redis.conf; do setsid -f redis-server "$PWD/$each" >/dev/null 2>&1; done
exit 3
"""
SERVERS = """
import pytest, subprocess, types

@pytest.fixture
def servers():
    script = "kill -9 $(cat servers/r3/redis.pid); sleep 1; setsid -f redis-server $PWD/servers/r3/redis.conf"
    return [types.SimpleNamespace(name="r3", restart=lambda: subprocess.run(["sh", "-c", script], check=True))]
"""
GUIDE = Path(__file__).parents[3] / "docs/guides/maintenance.md"


@pytest.fixture
def file(tmp_path, monkeypatch):
    (tmp_path / "servers").mkdir()
    monkeypatch.chdir(tmp_path)
    with on_loopback(tmp_path / "servers") as (content, sentinels):
        until_steady(sentinels)
        content["redis"]["start"] = "no-such-program"  # a watch starts no server
        yield written(tmp_path, content)


def watch(file, *command):
    done = chaosblink("watch", "--platform", file, "--", *command)
    print(done.stdout, done.stderr)
    run = Path(re.findall(r"(?m)^report: (.+)$", done.stdout)[-1]).parent
    verdicts = {each["promise"]: each["verdict"] for each in json.loads((run / "verdicts.json").read_text())}
    return done, run, verdicts


def test_a_command_that_changes_nothing_passes_and_the_report_says_so(file):
    done, run, verdicts = watch(file, "true", "-pHunter22")
    assert (done.returncode, verdicts["redis-loses-nothing"]) == (0, "pass")
    assert "No server changed" in done.stdout
    assert "No server changed" in (run / "index.html").read_text()
    assert not holds(run, "Hunter22")


def test_a_failed_command_runs_once_and_its_lost_writes_are_found(file):
    done, run, verdicts = watch(file, "sh", "-c", CARELESS)
    assert (done.returncode, verdicts["maintenance-succeeds"], verdicts["redis-loses-nothing"]) == (1, "fail", "fail")
    assert Path("starts").read_text() == "once\n"
    page = (run / "index.html").read_text()
    assert "<samp>&lt;b&gt;stop all" in page
    assert "redis-1: interrupted for" in page
    assert "Restarted: redis-r1, redis-r2, redis-r3." in page
    assert not holds(run, PASSWORD)


def test_the_guides_block_is_watched(file):
    with session(file, SERVERS + re.findall(r"(?s)```python\n(.*?)```", GUIDE.read_text())[0]) as process:
        said = process.communicate()[0]
    assert process.returncode == 0, said
    page = Path(re.findall(r"\S+/index.html", said)[-1]).read_text()
    assert "<samp>restarting r3" in page
    assert "Restarted: redis-r3." in page


def test_a_password_that_we_are_not_told_makes_the_run_unknown(file):
    content = yaml.safe_load(Path(file).read_text()) | {"experiments": {"watched-maintenance": {"total_outage": "10s"}}}
    Path(file).write_text(yaml.safe_dump(content))
    rotate = """
    export REDISCLI_AUTH=$(cat servers/password)
    for port in $(sed -n 's/^port //p' servers/*/redis.conf); do redis-cli -p $port config set requirepass other; done
    """
    done, _, verdicts = watch(file, "sh", "-ec", rotate)
    assert (done.returncode, verdicts.pop("maintenance-succeeds")) == (1, "pass")
    assert verdicts["redis-loses-nothing"] == verdicts["total-outage-during-maintenance"] == "unknown"
    assert "fail" not in verdicts.values()
    assert "Redis no longer accepts our password" in done.stdout


@pytest.mark.skipif(not BAO, reason="needs OpenBao")
def test_a_replaced_server_is_named_with_its_successor_but_a_dead_one_stays_in_sight(tmp_path):
    with Vaults(tmp_path).running() as vaults, in_use(written(tmp_path, vaults.content(("v1", "v2")))) as target:
        assert "does not list: v3" in next(unseen_stores.unlisted_member_warnings(target, ()))
        os.kill(int((tmp_path / "v2.pid").read_text()), signal.SIGKILL)
        assert not unseen_stores.find_unseen_stores(target)
        vaults.ask("v1", "sys/storage/raft/remove-peer", server_id="v2").raise_for_status()
        unseen = unseen_stores.find_unseen_stores(target)
        assert "has replaced v2 with v3" in unseen["vault"]["why"]
        assert [each.name for each in unseen_stores.servers_to_read(target.instances(), unseen)] == ["v1"]


@pytest.mark.skipif(not BAO, reason="needs OpenBao")
def test_a_ca_that_cannot_be_read_again_is_named(tmp_path, caller):
    (tmp_path / "old").mkdir()
    caller("OLD_CA", moving_servers.certify(tmp_path / "old").read_text())
    with moving_servers.vault(tmp_path, BAO) as running:
        places = {name: f"{host}:{port}" for name, (host, port) in running.places.items()}
        entry = {"processes": places, "unit": "{name}", "service": [*places.values()]}
        entry["account"] = {"token": "file:token", "ca.crt": "env:OLD_CA"}
        with in_use(written(tmp_path, {"vault": entry})) as target:
            assert "ca.crt no longer fits" in unseen_stores.find_unseen_stores(target)["vault"]["why"]
