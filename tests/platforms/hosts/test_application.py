"""A small application on Redis, whose master is killed: only the order of its answer and its commit differs."""

import json
import shutil
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress

import pytest
import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

from tests.support.servers.provider import serving
from tests.support.servers.redis_servers import PASSWORD, on_loopback, until_steady
from tests.support.user_commands import holds, one_round, written

pytestmark = [pytest.mark.long, pytest.mark.skipif(not shutil.which("redis-server"), reason="needs redis-server")]
TOKEN = "token-of-the-shop"


@contextmanager
def shop(sentinels, commits_first):
    """Yield the URL of an application that stores orders on the master and a replica."""
    master = redis.Sentinel(sentinels, socket_timeout=2).master_for(
        "mymaster", password=PASSWORD, retry=Retry(NoBackoff(), 0)
    )

    def commit(order):
        return master.pipeline(transaction=False).set(order, 1).wait(1, 1000).execute()[1] > 0

    def answer(request, body):
        if request.headers["authorization"] != f"Bearer {TOKEN}":
            return 401, {}
        with suppress(redis.RedisError):
            if request.command == "GET":
                order = request.path.rpartition("/")[2]
                return (200, {"id": order}) if master.exists(order) else (404, {})
            committed = background.submit(commit, json.loads(body)["id"])
            if not commits_first or committed.result():
                return 201, {}
        return 503, {}

    with ThreadPoolExecutor(8) as background, serving(answer) as port:
        yield f"http://127.0.0.1:{port}/orders"


@pytest.mark.parametrize("commits_first", [False, True])
def test_only_an_application_that_commits_before_it_answers_is_kept(tmp_path, caller, commits_first):
    caller("SHOP_TOKEN", TOKEN)
    with on_loopback(tmp_path) as (content, sentinels), shop(sentinels, commits_first) as url:
        until_steady(sentinels)
        content["redis"]["may_lose"] = "2s"
        content["rules_off"] = {"redis-persistence": "A killed master stays down until a replica leads."}
        orders = {"url": url, "headers": {"Authorization": "Bearer env:SHOP_TOKEN"}, "body": {"id": "{id}"}}
        content["paths"] = {"orders": orders | {"status": 201, "read_back": f"{url}/{{id}}"}}
        done, folder, verdicts = one_round(written(tmp_path, content), "redis-master-kill")
    print(done.stdout)
    expected = ("pass", 0) if commits_first else ("fail", 1)
    assert (verdicts["orders-loses-nothing"], done.returncode) == expected
    assert commits_first or "lost by the orders application" in " ".join(done.stdout.split())
    assert not holds(folder, TOKEN) + holds(tmp_path, TOKEN)
