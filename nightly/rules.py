"""The rules that decide a night (docs/guides/nightly.md). They read no file.

A night consists of parts. A part passes if it meets every `Criterion`. The parts' results then give the `Reply` to each
of the night's two questions: is the platform fit for release, and does BlinkChaos still work?
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum, StrEnum, auto

FAILED, INCOMPLETE, PASSED = "FAILED", "INCOMPLETE", "PASSED"
CODES = {FAILED: 1, INCOMPLETE: 2, PASSED: 0}
"""The exit code of each result, the worst first."""


class Criterion(StrEnum):
    """What a part must meet to pass. The value names it in a waiver."""

    STEPS_END = "steps-end"
    STEPS_PASS = "steps-pass"
    SAME_CODE = "same-code"
    SAME_VALUES = "same-values"
    ALL_ROUNDS = "all-rounds"
    FULL_LOAD = "full-load"
    STRICT = "strict"
    CONFORMANCE_RAN = "conformance-ran"
    PROMISES_KEPT = "promises-kept"
    PROMISES_JUDGED = "promises-judged"
    NOTHING_IS_WORSE = "nothing-is-worse"
    COMPARABLE = "comparable"


_FAILING = frozenset({Criterion.STEPS_PASS, Criterion.PROMISES_KEPT, Criterion.NOTHING_IS_WORSE})
"""These show a fault of the platform. If another rule is not met, the night merely cannot tell."""
_OF_FINDINGS = _FAILING | {Criterion.PROMISES_JUDGED, Criterion.COMPARABLE}
"""These are about what a part found. The others are about what it tested."""


@dataclass(frozen=True, slots=True)
class Scope:
    """What a part is asked to test, or what its runs have recorded."""

    commit: str = ""
    subject: str = ""
    values: Mapping[str, str] = field(default_factory=dict)
    rounds: Mapping[str, int] = field(default_factory=dict)
    load: float = 0
    """The requests a second in the lightest run."""
    strict: bool = True
    conformance: bool = False


def out_of_scope(asked: Scope, recorded: Scope) -> dict[Criterion, list[str]]:
    """Return the rules that a recording does not meet, each with the names of what falls short."""
    code = {"commit": recorded.commit != asked.commit, "subject": recorded.subject != asked.subject}
    table = {
        Criterion.SAME_CODE: code,
        Criterion.SAME_VALUES: {name: recorded.values.get(name) != value for name, value in asked.values.items()},
        Criterion.ALL_ROUNDS: {name: recorded.rounds.get(name, 0) < count for name, count in asked.rounds.items()},
        Criterion.FULL_LOAD: {"load": recorded.load < asked.load},
        Criterion.STRICT: {"strict": not recorded.strict},
        Criterion.CONFORMANCE_RAN: {"conformance": asked.conformance and not recorded.conformance},
    }
    return {rule: short for rule, row in table.items() if (short := [name for name in row if row[name]])}


def is_whole(unmet: Collection[Criterion]) -> bool:
    """Return whether a part has tested all that it was asked to, whatever it found. A waiver does not change that."""
    return _OF_FINDINGS.issuperset(unmet)


def of_verdict(failing: str) -> Criterion:
    """Return the rule that a report does not meet if this verdict fails it. A time that was not taken is no breach."""
    return Criterion.PROMISES_KEPT if failing == "fail" else Criterion.PROMISES_JUDGED


def word_for(unmet: Criterion) -> str:
    """Return the best result that a part can have without this rule."""
    return FAILED if unmet in _FAILING else INCOMPLETE


def worst(words: Sequence[str]) -> str:
    """Return the worst of some results."""
    return min(words, key=list(CODES).index)


class Reply(Enum):
    """The answer to one of the night's questions."""

    NOT_ASKED = auto()
    NO = auto()
    PARTS_MISSING = auto()
    SHORT_NIGHT = auto()
    STAND_IN = auto()
    YES = auto()


def reply(words: Mapping[str, str], needed: Collection[str], *, is_short: bool, on_stand_in: bool = False) -> Reply:
    """Answer a question from the results of its parts. The first rule that applies decides."""
    table = {
        Reply.NOT_ASKED: not words,
        Reply.NO: FAILED in words.values(),
        Reply.PARTS_MISSING: any(words.get(name) != PASSED for name in needed),
        Reply.SHORT_NIGHT: is_short,
        Reply.STAND_IN: on_stand_in,
        Reply.YES: True,
    }
    return next(answer for answer, applies in table.items() if applies)
