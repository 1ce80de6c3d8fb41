"""Runs a night, and finds its folder."""

from __future__ import annotations

from click.testing import CliRunner

from nightly import nights
from nightly.__main__ import main


def night(home, *words):
    return CliRunner().invoke(main, ["--folder", str(home), *words], catch_exceptions=False)


def latest(home, file="index.html"):
    return (nights.every(home)[0].folder / file).read_text()
