"""Compares a verdict's worst round with the ceiling of a known failure."""

from __future__ import annotations

from dataclasses import dataclass
from enum import Enum, auto
from typing import Any

from chaosblink.judgement.harm import HARM
from chaosblink.judgement.impact.rulings import FAIL
from chaosblink.system import scalars

Row = dict[str, Any]
"""An entry of verdicts.json."""


class Excess(Enum):
    """Why a ceiling does not cover a failure."""

    TOTAL_LOSS = auto()
    NO_FIGURE = auto()
    WRONG_UNIT = auto()
    ABOVE = auto()


@dataclass(frozen=True, slots=True)
class Compared:
    """A verdict's `worst` figure and the `limit` on it, both in `unit`. Without `excess`, the ceiling covers it."""

    worst: float | None
    limit: float | None
    unit: str
    excess: Excess | None


def compare(row: Row, ceiling: float | str | None) -> Compared:
    """Compare a verdict with a ceiling. If the verdict counts something, a duration limits its harm."""
    if ceiling is None:
        return Compared(None, None, row["unit"], None)
    limits_harm = is_duration(ceiling) and bool(harm_of(row)) and not is_time(row)
    worst = harm_of(row)["ms"] if limits_harm else worst_figure(row)
    try:
        limit = scalars.duration(ceiling, "ms") if limits_harm or is_time(row) else scalars.number(str(ceiling))
    except ValueError:
        limit = None
    excess: Excess | None
    if limits_harm and harm_of(row)["total_loss"]:
        excess = Excess.TOTAL_LOSS
    elif worst is None:
        excess = Excess.NO_FIGURE
    elif limit is None:
        excess = Excess.WRONG_UNIT
    else:
        excess = Excess.ABOVE if worst > limit else None
    return Compared(worst, limit, "ms" if limits_harm else row["unit"], excess)


def is_duration(ceiling: float | str | None) -> bool:
    """Return whether a ceiling has a unit of time."""
    return isinstance(ceiling, str) and ceiling.strip()[-1].isalpha()


def is_time(row: Row) -> bool:
    """Return whether a verdict's figure is a time."""
    return str(row["unit"]).partition(" ")[0] == "ms"


def worst_figure(row: Row) -> float | None:
    """Return the worst round's figure; None if a round has none, or if something else broke the promise."""
    rounds = (row["measured"] or {}).get("rounds") or [None]
    if None in rounds or (row["verdict"] == FAIL and max(rounds) <= (row["bound"] or 0)):
        return None
    return float(max(rounds))


def harm_of(row: Row) -> Row:
    """Return a verdict's worst `Harm` as it is stored; empty if it has none."""
    return (row["measured"] or {}).get(HARM, {})
