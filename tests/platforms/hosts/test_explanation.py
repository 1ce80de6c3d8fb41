"""With real servers, the report names the setting that an outage waited for, and no setting for another delay."""

import shutil
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
import redis

from chaosblink.report.overview import summary
from chaosblink.waiting import until
from tests.support.servers import patroni_servers, redis_servers
from tests.support.user_commands import one_round, written

pytestmark = pytest.mark.long
needs_redis = pytest.mark.skipif(not shutil.which("redis-server"), reason="needs redis-server")


def explained(folder, content, experiment):
    """Run a round, and return the stages of the sentence that the terminal and the page show."""
    done, run, _ = one_round(written(folder, content), experiment, "--verbose")
    [fault] = summary.read_summary(run).faults
    print(fault.explanation or done.stdout)
    assert fault.explanation
    assert fault.explanation in " ".join(done.stdout.split())
    page = (run / "index.html").read_text()
    assert all(f"<code>{name}</code>" in page for each in fault.spent for name in each.settings)
    return {each.stage: each for each in fault.spent}


@pytest.fixture
def caches(tmp_path):
    with redis_servers.on_loopback(tmp_path) as (content, sentinels):
        redis_servers.until_steady(sentinels)
        yield content, sentinels


def set_all(sentinels, name, value):
    for address in sentinels:
        with redis.Redis(*address) as link:
            link.execute_command("SENTINEL", "SET", "mymaster", name, value)


@needs_redis
def test_sentinels_wait_is_named_and_its_stage_shrinks_with_it(tmp_path, caches):
    content, sentinels = caches
    stages = []
    for down_after in (10_000, 3000):
        redis_servers.until_steady(sentinels)
        set_all(sentinels, "down-after-milliseconds", down_after)
        stages.append(explained(tmp_path, content, "redis-master-kill")["leader"])
    assert [each.settings for each in stages] == [["down-after-milliseconds"]] * 2
    assert stages[1].ms < stages[0].ms - 4000


@needs_redis
def test_no_setting_is_blamed_while_the_sentinels_lack_a_quorum(tmp_path, caches):
    content, sentinels = caches

    def without_quorum():
        with redis.Redis(*sentinels[0]) as link:
            until(lambda: link.sentinel_masters()["mymaster"]["is_sdown"], 300, "the master is killed", every=0.05)
        time.sleep(8)  # the delay with another cause
        set_all(sentinels, "quorum", 2)

    set_all(sentinels, "quorum", 4)
    with ThreadPoolExecutor(1) as pool:
        delay = pool.submit(without_quorum)
        stages = explained(tmp_path, content, "redis-master-kill")
        delay.result()
    assert (stages["leader"].ms > 8000, stages["leader"].unexplained) == (True, True)
    assert not [name for each in stages.values() for name in each.settings]


@pytest.mark.skipif(bool(patroni_servers.MISSING), reason=f"needs {patroni_servers.MISSING}")
def test_patronis_and_pgpools_waits_are_named_and_their_stages_shrink_with_them(tmp_path):
    """Both count from the kill, so a lower `ttl` alone would lengthen PgPool's stage."""
    rounds = []
    with patroni_servers.on_loopback() as servers:
        for ttl, retries in ((30, 55), (20, 30)):
            servers.configure(ttl, retries)
            rounds.append(explained(tmp_path, {"postgresql": servers.entry}, "postgresql-primary-kill"))
    for stage, setting in (("leader", "ttl"), ("proxy", "health_check_max_retries")):
        before, after = (each[stage] for each in rounds)
        assert setting in before.settings
        assert "least that it supports" in after.limit if setting == "ttl" else setting in after.settings
        assert after.ms < before.ms - 3000
