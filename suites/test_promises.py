"""Each promise in platform/promises.yaml, tested in all experiments that it applies to."""

from __future__ import annotations

from operator import itemgetter
from typing import TYPE_CHECKING

import pytest

from blinkchamber.rounds import cache_watch, forms_watch
from chaosblink.judgement import promises

if TYPE_CHECKING:
    from chaosblink.runs.run import Session

_ONLY_ON_ZITADEL = (cache_watch.PROMISE, forms_watch.PROMISE)
_ABOUT_PEOPLE = [promise.id for promise in promises.load() if promise.checker == "people"]
PAIRS = sorted(((name, promise.id) for promise in promises.load() for name in promise.experiments), key=itemgetter(0))


@pytest.mark.parametrize(("experiment", "promise"), PAIRS)
def test_a_promise_is_kept(session: Session, experiment: str, promise: str) -> None:
    recording = session.recording(experiment)
    if promise in _ONLY_ON_ZITADEL and all(each.promise != promise for each in recording.verdicts):
        pytest.skip("only judged on ZITADEL itself (docs/guides/zitadel.md)")
    if promise in _ABOUT_PEOPLE and all(each.promise != promise for each in recording.verdicts):
        pytest.skip("only judged if people arrive at a rate (docs/guides/load.md)")
    recording.keeps(promise)
