"""Graphs put each value where their axis says, and keep users' text as text."""

import xml.etree.ElementTree as ElementTree
from pathlib import Path

import pytest

from blinkchamber.metrics_chart import metrics
from chaosblink.history import Event
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.report.graphs.canvas import NARROW_PX, Scale
from chaosblink.report.graphs.time_series import TimeAxis


@pytest.mark.parametrize(
    ("scale", "ticks", "value", "pixel"),
    [
        (Scale(-12, 28, 0, 400), [-10, 0, 10, 20], 0, 120),
        (Scale(0, 100, 130, 0), [0, 20, 40, 60, 80, 100], 250, 0),
        (Scale(1, 100, 0, 100, logarithmic=True), [1, 10, 100], 10, 50),
        (Scale(0, 0, 0, 100), [0], 0, 0),
    ],
)
def test_a_scale(scale, ticks, value, pixel):
    assert (scale.ticks(6), scale(value)) == (ticks, pytest.approx(pixel))


def test_a_long_name_with_markup_stays_text_inside_the_drawing():
    name = '<script>alert("x")</script>' * 4
    values = enumerate([1.0, float("nan"), float("inf"), -2.0])
    told = [Event(at * 10**9, "sample", {"expression": name, "value": value}) for at, value in values]
    drawn = metrics(Round("x", 1, Path(), metrics=told), TimeAxis(0, -2.0, 9.0, 5.0))
    [label] = [each for each in ElementTree.fromstring(drawn.narrow).findall("{*}text") if each.text == name]
    assert float(label.get("font-size")) * len(name) / 2 < NARROW_PX
    assert "nan" not in drawn.narrow
