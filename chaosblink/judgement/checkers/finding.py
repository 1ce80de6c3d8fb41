"""What a checker is, and what it says about one round."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Literal

if TYPE_CHECKING:
    from chaosblink.judgement.checkers.rounds import Round

Judgement = Literal["pass", "fail", "unknown", "not run", "not timed"]
"""`not timed`: late, and the machine was too busy or too slow to blame the platform."""
NAMED = 5
"""Offenders that a sentence names; the rest is only counted."""


@dataclass(frozen=True, slots=True)
class Finding:
    """One checker's answer for one round; `measured` is in the promise's unit, None when it could not be measured."""

    verdict: Judgement
    measured: float | None = None
    why: str = ""


def unknown(why: str) -> Finding:
    """Return that the data allows no answer."""
    return Finding("unknown", None, why)


def names(offenders: Sequence[str]) -> str:
    """Return `a, b, c, d, e and 7 more`."""
    shown = ", ".join(offenders[:NAMED])
    return f"{shown} and {len(offenders) - NAMED} more" if len(offenders) > NAMED else shown


def commonest(reasons: Iterable[str], most: int = NAMED) -> str:
    """Return `12 x refused, 3 x timeout`."""
    return ", ".join(f"{count} x {reason}" for reason, count in Counter(reasons).most_common(most))


def milliseconds(nanoseconds: int | float) -> float:
    """Convert to milliseconds, rounded to 0.1 ms: no prober is more precise."""
    return round(nanoseconds / 1e6, 1)


@dataclass(eq=False)
class Checker:
    """Judges one round against a bound, if the round has what it NEEDS.

    With TIMING, a slow machine may turn a failure into `not timed`; it never excuses lost or wrong data.
    """

    judge: Callable[..., Finding]
    NEEDS: tuple[str, ...]
    TIMING: bool
    wrong_data: str = ""
    """What went wrong with data if it fails, although no write need be lost: `wrong reads`."""
    counts_losses: bool = False
    """Whether its figure is the number of lost items, in place of the writes that the final reads lack."""

    def check(self, recorded: Round, bound: float | None, *more: Any, **arguments: Any) -> Finding:
        """Return what the checker finds; unknown where something is missing."""
        lacking = recorded.lacks(*self.NEEDS)
        return unknown(lacking) if lacking else self.judge(recorded, bound, *more, **arguments)

    __call__ = check


def checks(
    *needs: str, timing: bool = False, wrong_data: str = "", counts_losses: bool = False
) -> Callable[[Callable[..., Finding]], Checker]:
    """Turn a function `(recorded, bound, **arguments) -> Finding` into a checker; see `Checker`."""
    return lambda judge: Checker(judge, needs, timing, wrong_data, counts_losses)
