"""Tells the checkers that find damage to data from those whose failures may be excused."""

from __future__ import annotations

from chaosblink.judgement.checkers import get_checker


def finds_data_damage(name: str) -> bool:
    """Return whether a checker finds lost or wrong data or two leaders. Nothing excuses these: one failure is final."""
    return get_checker(name).is_about_loss or bool(get_checker(name).wrong_data)
