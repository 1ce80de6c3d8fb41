"""The order in which a client tries the hosts of a list."""

from contextlib import suppress

from chaosblink.clients.search import HostSearch


def firsts(search: HostSearch[str]) -> set[str]:
    return {search.order()[0] for _ in range(3)}


def test_a_client_stays_with_a_host_until_it_fails_an_attempt_that_began_there() -> None:
    search = HostSearch("abc")
    assert firsts(search) == {*"abc"}
    with search.trying("b"):
        pass
    for host, first, expected in (("a", True, "b"), ("b", False, "b"), ("b", True, "abc")):
        with suppress(TimeoutError), search.trying(host, first):
            raise TimeoutError
        assert firsts(search) == {*expected}
