"""Divides experiments into shards that take about equally long."""

from __future__ import annotations

from collections.abc import Sequence
from functools import cache
from itertools import chain

from chaosblink.experiments.experiment import Experiment
from chaosblink.judgement import promises

UNKNOWN_S = 120
"""Seconds that are assumed for a round whose file does not say."""


def seconds(experiments: Sequence[Experiment], rounds: int | None) -> int:
    """Return how long the planned rounds of these experiments take."""
    return sum((each.round_s or UNKNOWN_S) * (rounds or each.rounds) for each in experiments)


def split(experiments: Sequence[Experiment], count: int, rounds: int | None) -> list[list[Experiment]]:
    """Return `count` shards; the longest group that is left always goes to the shortest shard."""
    shards: list[list[Experiment]] = [[] for _ in range(count)]
    for group in sorted(_groups(experiments), key=lambda group: -seconds(group, rounds)):
        min(shards, key=lambda shard: seconds(shard, rounds)).extend(group)
    return shards


def crashes_for(experiments: Sequence[Experiment]) -> set[str]:
    """Return the names of the crashes that promises compare these experiments with."""
    names = {each.name for each in experiments}
    return {crash for crash, switchovers in _compared() if names & switchovers}


@cache
def _compared() -> list[tuple[str, set[str]]]:
    """Return each crash experiment with the switchovers that a promise says are quicker than it."""
    return [(crash, {*each.experiments}) for each in promises.load() if (crash := each.arguments.get("crash"))]


def _groups(experiments: Sequence[Experiment]) -> list[list[Experiment]]:
    """Keep each switchover with the crash that a promise compares it with, because both need the same machine."""
    groups = [[each] for each in experiments]
    for crash, switchovers in _compared():
        linked = [group for group in groups if {crash, *switchovers} & {each.name for each in group}]
        groups = [group for group in groups if group not in linked] + [[*chain(*linked)]]
    return groups
