"""The cron job of docs/guides/ci.md, for three nights on a real Redis with Sentinels."""

import json
import re
import shlex
import shutil
from pathlib import Path
from statistics import median

import pytest
import redis

from tests.support.servers.redis_servers import on_loopback, until_steady
from tests.support.user_commands import chaosblink, written

KILL = "redis-master-kill"


@pytest.mark.long
@pytest.mark.skipif(not shutil.which("redis-server"), reason="needs redis-server")
def test_the_second_night_passes_and_a_tripled_outage_fails_the_third(tmp_path, monkeypatch):
    guide = (Path(__file__).parents[3] / "docs/guides/ci.md").read_text()
    words = shlex.split(re.search(r"\* \* \* .*chaosblink (run .*)", guide)[1])
    monkeypatch.chdir(tmp_path)
    with on_loopback(tmp_path, "appendonly yes") as (content, sentinels):
        content["redis"]["may_lose"] = "2s"
        written(tmp_path, content)

        def night(code, down_after_ms):
            for address in sentinels:
                with redis.Redis(*address) as link:
                    link.sentinel_set("mymaster", "down-after-milliseconds", down_after_ms)
            until_steady(sentinels)
            done = chaosblink(*words, KILL)
            assert done.returncode == code, done.stdout + done.stderr
            page = Path(re.findall(r"(\S+/index.html)", done.stdout)[-1])
            return json.loads(page.with_name("figures.json").read_text())

        first, second, third = night(0, 2000), night(0, 2000), night(1, 8500)
    before, after = (each["figures"][f"{KILL}/redis-writes-within"] for each in (second, third))
    assert first["rates"] == second["rates"] == third["rates"]
    assert 2 < median(after["rounds"]) / median(before["rounds"]) < 4
    assert {each["verdict"] for each in third["figures"].values()} == {"pass"}, "only the comparison may object"
    assert json.loads(Path("baseline/figures.json").read_text()) == second
