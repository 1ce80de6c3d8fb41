"""Says which replica set a round hits, and draws the seed of a new run.

A store may be split into three independent replica sets. The seed decides at which set an experiment's rounds begin.
"""

from __future__ import annotations

import random
from collections.abc import Sequence
from pathlib import Path

from chaosblink.experiments.experiment import DEFAULT_TAG, ONCE_TAG
from chaosblink.history import SHARDED_STORE
from chaosblink.judgement import experiment_selection
from chaosblink.system.locations import EXPERIMENTS_FOLDER

SETS = 3
SEEDS = 10**6
"""Seeds are below this number, so that they are easy to type."""
MOST_STEERED = 6
"""The most experiments that a new seed must start at set 1. Each of them rules out two thirds of the seeds."""


def replica_set_of_round(seed: int | None, experiment: str, number: int) -> int:
    """Return the set (1 to 3) that round `number` hits. The rounds of an experiment take turns."""
    first_index = random.Random(f"{seed}/{experiment}").randrange(SETS)
    return (first_index + number - 1) % SETS + 1


def draw_seed(named: Sequence[str]) -> int:
    """Return a new seed with which the named experiments, or else the default ones, begin with set 1.

    Logins use set 1 as their cache, so even a run of one round should hit it. We search for a fitting seed instead of
    fixing the set, so that the seeds of earlier runs still give the same plans.
    """
    tags = {name: labels.tags for name, labels in experiment_selection.labels_in(EXPERIMENTS_FOLDER).items()}
    wanted = {Path(each).stem for each in named} or {name for name in tags if {DEFAULT_TAG, ONCE_TAG} & {*tags[name]}}
    # An experiment's first tag is the store that it hits, and SHARDED_STORE is the only store with several sets.
    steered = [name for name in tags if name in wanted and SHARDED_STORE in tags[name][:1]]
    steered.sort(key=lambda name: DEFAULT_TAG not in tags[name])  # the default ones first
    while True:
        seed = random.randrange(SEEDS)
        if all(replica_set_of_round(seed, name, 1) == 1 for name in steered[:MOST_STEERED]):
            return seed
