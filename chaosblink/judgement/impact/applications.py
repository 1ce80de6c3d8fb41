"""Works out what each of the user's own applications went through."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from chaosblink.history import OWN_PATH, store_of
from chaosblink.judgement.impact import rulings
from chaosblink.judgement.impact.aftermath import Aftermath, aftermath
from chaosblink.judgement.impact.measured import Measured, Total, total
from chaosblink.judgement.impact.rulings import NOT_RUN, Judged, Ruling


@dataclass(frozen=True, slots=True)
class OwnPath:
    """One of the user's paths, or the locustfile, with its worst promises about service and about loss."""

    path: str
    service: Ruling | None
    after: Aftermath
    loss: Ruling | None
    writes: Total

    @property
    def service_verdict(self) -> str:
        """The verdict on its outage and on what followed."""
        return rulings.worst_word(self.service.verdict if self.service else NOT_RUN, self.after.verdict)


def own_paths(judged: Sequence[Judged], rounds: Sequence[Measured]) -> list[OwnPath]:
    """Return a result for each of the user's paths."""
    every = [*map(rulings.ruling, judged)]
    readable = [one.recorded for one in rounds if isinstance(one.recorded.settings.get("paths"), dict)]
    return [
        OwnPath(
            path,
            rulings.worst_of(each for each in every if path in each.paths),
            aftermath(judged, rounds, path.__eq__),
            rulings.worst_of(each for each in every if each.stores == store_of(path)),
            total([each for one in rounds for each in one.stores if each.store == store_of(path)]),
        )
        for path in dict.fromkeys(path for recorded in readable for path in recorded.paths())
        if path.startswith(OWN_PATH)
    ]
