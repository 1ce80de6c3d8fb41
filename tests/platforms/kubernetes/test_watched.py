"""A watched list is read again after a change, and otherwise not."""

import queue

import pytest

from blinkchamber.cluster.watched import CachedList, cached_list
from chaosblink.platforms.kubernetes import api as client
from chaosblink.waiting import until
from tests.support.kubernetes.fake_api import CONTEXT

PATH = "/api/v1/namespaces/shop/pods"


class Pods:
    """A list whose watch ends with the next of `answers`."""

    def __init__(self, api):
        self.api, self.answers, self.names, self.lists, self.watches = api, queue.Queue(), ["a"], 0, 0
        api.acts["GET", PATH] = self.answer

    def answer(self, _body):
        if "watch" in self.api.query:
            assert self.api.query["resourceVersion"] == ["7"]
            self.watches += 1
            return self.answers.get(timeout=10)
        self.lists += 1
        return 200, {"metadata": {"resourceVersion": "7"}, "items": list(self.names)}


@pytest.fixture
def pods(api):
    made = Pods(api)
    yield made
    made.answers.put((200, ""))


@pytest.fixture
def watched(pods):
    made = CachedList(client.api_for_context(CONTEXT), "list pods", PATH)
    assert made.items() == ["a"]
    assert pods.watches == 0, "one look needs no watch"
    made.items()
    until(lambda: pods.watches, 5, "the watch begins")
    return made


def test_an_unchanged_list_is_not_read_again(pods, watched):
    assert [watched.items() for _ in range(5)] == [["a"]] * 5
    assert pods.lists == 2


@pytest.mark.parametrize(
    "answer",
    [(200, {"type": "MODIFIED"}), (200, {"type": "ERROR"}), (200, ""), (200, b""), (503, {"message": "away"})],
    ids=["a change", "too old", "ended early", "broken off", "unavailable"],
)
def test_a_list_is_read_again_when_its_watch_ends(pods, watched, answer):
    pods.names.append("b")
    pods.answers.put(answer)
    until(lambda: watched.items() == ["a", "b"], 5, "the new pod is listed")
    until(lambda: pods.watches == 2, 5, "the list is watched again")


def test_without_the_right_to_watch_every_use_reads_the_list(pods, watched):
    pods.answers.put((403, {"message": "forbidden"}))
    until(lambda: watched.items() and pods.lists == 3, 5, "the list is read again")
    watched.items()
    assert (pods.lists, pods.watches) == (4, 1)


def test_clients_of_one_cluster_share_a_list(pods):
    def look():
        return cached_list(client.api_for_context(CONTEXT), "list pods", PATH)

    assert [look(), look()] == [["a"], ["a"]]
    until(lambda: pods.watches, 5, "the watch begins")
    assert (look(), pods.lists) == (["a"], 2)
    pods.names.append("b")
    pods.answers.put((200, {"type": "ADDED"}))
    until(lambda: look() == ["a", "b"], 5, "the new pod is listed")
