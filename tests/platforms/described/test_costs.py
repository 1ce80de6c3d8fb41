"""The measurement before the first fault, on the real servers of the check's tests."""
# ruff: noqa: F401, F811 - fixtures of another module

import pytest

from chaosblink.platforms import platform_file
from chaosblink.platforms.kubernetes.api import of_context
from chaosblink.platforms.kubernetes.described import DescribedTarget
from chaosblink.runs import costs
from tests.support.described.checked import cache, check, orders, postgresql, redis_ha
from tests.support.kubernetes.fake_api import CONTEXT


@pytest.mark.long
def test_each_store_is_timed_and_keeps_no_data(check, orders, cache, shop, redis_ha, tmp_path, monkeypatch):
    monkeypatch.setattr("chaosblink.products.redis.writer.ANSWER_WITHIN_S", 30)
    monkeypatch.setattr(costs, "spare_cores", lambda: 4.0)  # a pod takes half rates at most, however idle its node is
    check(0, postgresql=orders, **cache)
    shop.file.write_text(shop.file.read_text() + "rates: {connections: 2}\n")
    target = DescribedTarget(of_context(CONTEXT), "shop", platform_file.read(shop.file), tmp_path)
    said = []
    chosen = costs.measured_rates(target, said.append)
    assert {path: rate.interval_ms for path, rate in chosen.paths.items() if rate.cost_ms} == {
        "postgresql/fresh": 500,
        "redis/fresh": 500,
    }
    assert (chosen.pace, said, redis_ha[0].dbsize()) == (2, [], 0)  # `orders` checks that no table is left
