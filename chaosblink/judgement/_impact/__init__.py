"""Works out what users noticed of one fault, over all its rounds. The report only words and draws this result.

`measured` has the figures of one round. `writes`, `logins` and `data` join them with the verdicts on the promises.
The verdict on each of these three is the worst of the promises that it rests on, and never a better one.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Generic

from chaosblink.judgement._impact.applications import OwnPath, own_paths
from chaosblink.judgement._impact.data import Data, data_of
from chaosblink.judgement._impact.downtime import Downtime, R, downtimes
from chaosblink.judgement._impact.logins import LoginImpact, logins_of
from chaosblink.judgement._impact.rulings import Judged, of_servers
from chaosblink.judgement._impact.writes import Writes, writes_of


@dataclass(frozen=True, slots=True)
class Impact(Generic[R]):
    """One fault's result."""

    writes: Writes
    logins: LoginImpact
    data: Data
    applications: list[OwnPath]
    downtime: Downtime[R]
    """The worst time of any writer, including the user's applications."""
    to_explain: Downtime[R]
    """The same, unless an application stayed down: that says nothing about its store."""


def impact_of(judged: Sequence[Judged], rounds: Sequence[R]) -> Impact[R]:
    """Return the result of an experiment with these verdicts and rounds."""
    downtime = downtimes(judged, rounds)[0]
    stays_down = downtime.worst and not downtime.worst.complete
    return Impact(
        writes_of(judged, rounds),
        logins_of(judged, rounds),
        data_of(judged, rounds),
        own_paths(judged, rounds),
        downtime,
        downtimes(of_servers(judged), rounds)[0] if stays_down else downtime,
    )
