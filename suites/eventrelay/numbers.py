"""Reads the event relay's metrics for its conformance tests, and adds and subtracts counts by queue."""

from __future__ import annotations

from collections.abc import Callable, Mapping

from blinkchamber.components.eventrelay import Eventrelay
from blinkchamber.conformance import metrics_page
from chaosblink.platforms import Instance, Target
from suites.eventrelay.queues import QUEUES


def page(target: Target, instance: Instance, path: str = "/metrics") -> str:
    """Return an instance's answer over HTTP."""
    with Eventrelay(target).client(instance) as client:
        return client.get(path).raise_for_status().text


def number(target: Target, instance: Instance, name: str) -> float:
    """Return the value of a metric without labels."""
    (sample,) = metrics_page.samples(page(target, instance), name)
    return sample.value


def by_queue(target: Target, instances: list[Instance], name: str) -> dict[str, float]:
    """Return a metric by queue, summed over instances; a queue without a sample counts as 0."""
    sums = dict.fromkeys(QUEUES, 0.0)
    for instance in instances:
        for sample in metrics_page.samples(page(target, instance), name):
            sums[sample.labels["queue"]] += sample.value
    return sums


def still(*counts: Callable[[], Mapping[str, float]]) -> list[Mapping[str, float]]:
    """Read the counts twice and return them if none has changed in between; otherwise return nothing."""
    first, second = [count() for count in counts], [count() for count in counts]
    return second if first == second else []


def less(now: Mapping[str, float], before: Mapping[str, float]) -> dict[str, float]:
    """Return the growth of each queue's count."""
    return {queue: now[queue] - before[queue] for queue in QUEUES}


def more(these: Mapping[str, float], others: Mapping[str, float]) -> dict[str, float]:
    """Return the sum of two counts by queue."""
    return {queue: these[queue] + others[queue] for queue in QUEUES}
