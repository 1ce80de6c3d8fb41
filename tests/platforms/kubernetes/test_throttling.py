"""An API that has too many requests."""

import io
import time

import pytest

from chaosblink.instances import PlatformError
from chaosblink.platforms.kubernetes.api import RetryLater, api_for_context
from chaosblink.platforms.kubernetes.execution import execute
from tests.support.kubernetes.fake_api import CONTEXT

POD = "/api/v1/namespaces/shop/pods/orders-0"
BUSY = 429, {"message": "Too many requests, please try again later."}


def answering(api, method, path, retry_after, *answers):
    left = list(answers)
    api.retry_after, api.acts[method, path] = retry_after, lambda _: left.pop(0)
    return api_for_context(CONTEXT)


@pytest.mark.parametrize("method", ["GET", "PATCH", "DELETE"])
@pytest.mark.parametrize("busy", [BUSY, (429, "<html>from a proxy</html>")])
def test_a_throttled_request_is_repeated(api, method, busy):
    cluster = answering(api, method, POD, "0", busy, busy, (200, {"kind": "Pod"}))
    assert cluster.ask("touch a pod", POD, method) == {"kind": "Pod"}


def test_a_log_is_requested_again_no_sooner_than_the_api_says(api):
    cluster, began = answering(api, "GET", f"{POD}/log", "1", BUSY, (200, "ready\n")), time.monotonic()
    assert list(cluster.log_lines("shop", "orders-0", "db")) == ["ready"]
    assert time.monotonic() - began >= 1


def test_a_throttled_command_is_requested_again(api):
    cluster = answering(api, "GET", f"{POD}/exec", "0", BUSY, (403, {}))
    with pytest.raises(PlatformError, match="refuses commands in orders-0: 403"):
        execute(cluster, ("shop", "orders-0", "db"), ["true"], io.BytesIO())


@pytest.mark.parametrize("retry_after", ["3600", "Fri, 31 Dec 2100 23:59:59 GMT", "soon", ""])
def test_a_long_or_unknown_wait_ends_with_the_apis_words(api, retry_after):
    with pytest.raises(RetryLater, match="would not get pod shop/orders-0 now: Too many requests"):
        answering(api, "GET", POD, retry_after, BUSY).pod("shop", "orders-0")
