"""Requests of a user's locustfile are told apart by their words, and no id or secret reaches the history."""

import pytest

from chaosblink.clients.request_kinds import MOST_KINDS, OTHERS, RequestKinds


@pytest.mark.parametrize(
    ("name", "kind"),
    [
        ("/", "GET /"),
        ("/cart/checkout", "GET /cart/checkout"),
        ("/api/v2/addToCart", "GET /api/v2/addToCart"),
        ("01_Log in", "GET 01_Log in"),
        ("/item/[id]", "GET /item/[id]"),
        ("/item/17", "GET /item/*"),
        ("/product/OLJCESPC7Z", "GET /product/*"),
        ("/reset/f81d4fae-7dec-11d0-a765-00a0c91e6bf6", "GET /reset/*"),
        ("/hook/xQzLpWmRtYvBnKcD", "GET /hook/*"),
        ("/users/ann@shop.test", "GET /users/*"),
        ("https://ann:example@shop.test/pay?key=example#top", "GET /pay"),
        ("/pay;jsessionid=example", "GET /pay"),
    ],
)
def test_a_kind_keeps_only_words(name, kind):
    assert RequestKinds().of("GET", name) == kind


def test_the_number_of_kinds_is_limited():
    kinds = RequestKinds()
    found = [kinds.of("GET", f"/page{number // 99}/part{number % 99}") for number in range(MOST_KINDS + 5)]
    assert found[MOST_KINDS:] == [OTHERS] * 5
    assert kinds.of("GET", "/page0/part0") == found[0]
