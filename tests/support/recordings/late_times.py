"""A round with an outage, and its promises about times."""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path
from typing import Any

from chaosblink.history import Event
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.judgement.experiment_verdicts import judge_experiment
from chaosblink.judgement.promises import Promise
from chaosblink.recording.files import OPTIONAL_RECORDINGS
from chaosblink.recording.recorded_run import Run, RunExperiment
from chaosblink.recording.verdicts import Verdict
from tests.support.synthetic_history import T0, a_round, history
from tests.support.synthetic_scenarios import SECOND

PATH, EXPERIMENT = "postgresql/persistent", "a-kill"


def promise(checker: str, bound: float, unit: str, **arguments: Any) -> Promise:
    fields = {"id": checker, "sentence": checker, "component": "postgresql", "experiments": [EXPERIMENT]}
    return Promise(**fields, checker=checker, arguments=arguments, bound=bound, unit=unit, reason="-", source="-")


BACK, NONE_FAILS = promise("outage", 6000, "ms", paths=[PATH]), promise("steady", 0, "writes", paths=[PATH])
NONE_LOST = promise("durability", 0, "writes", stores="under-fault", copies={"postgresql": 1})
NORMAL, ONE_CHANGE = promise("normal_service", 0, "clients"), promise("failover", 1, "leader changes")


def recorded(events: Iterable[Event], *after: tuple[Any, float], **settings: Any) -> Round:
    """A round of 40 s after the fault, which ends in successes unless `after` lasts that long."""
    rest = ("ok", 40 - sum(seconds for _, seconds in after))
    operations = history([("ok", 12), *after, rest], PATH, 100, T0 - 12 * SECOND)
    facts = {"machine_watched": True, "normal_again": True, "paths": {PATH: {"interval_ms": 100, "deadline_ms": 2000}}}
    return a_round(operations, events, **facts | settings)


def judged(about: Promise, *rounds: Round) -> Verdict:
    return judge_experiment(
        Run(Path(), {"records": OPTIONAL_RECORDINGS}), RunExperiment(EXPERIMENT, list(rounds)), [about]
    )[0]
