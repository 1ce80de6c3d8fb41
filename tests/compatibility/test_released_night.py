"""A night of release 0.5.0 opens whole."""

import json

from nightly import nights, results
from tests.support.recordings.stored_values import dropped


def test_a_night_opens_whole(released):
    [night] = nights.every(released / "nights")
    assert not dropped(json.loads((night.folder / "night.json").read_text()), night.plan)
    assert night.plan.parts == ["defects", "test-long"]
    for part in night.plan.parts:
        assert not dropped(json.loads((night.folder / part / "result.json").read_text()), results.stored(night, part))
