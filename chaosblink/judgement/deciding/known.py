"""Reads a team's list of known failures: promises that may be broken until a day, each up to a ceiling."""

from __future__ import annotations

import json
import math
import re
from datetime import date, timedelta
from pathlib import Path
from typing import Annotated, Literal

import msgspec

from chaosblink.instances import PlatformError
from chaosblink.judgement.deciding.ceilings import Excess, compare, harm_of, is_time, worst_figure
from chaosblink.judgement.impact.rulings import FAIL
from chaosblink.report.verdict_view import Row, amount
from chaosblink.signoff.signature import Waiver, is_text
from chaosblink.system import scalars, yaml_files

_LONGEST_REASON = 300
"""The most characters in a reason, which becomes that of a waiver when the run is signed."""
_LONGEST_LIST = 100_000
"""The most characters in a list, which reaches a cluster's Job as one argument."""
_OFFERED_FOR = timedelta(days=30)
_HEADROOM = 2
"""An offered ceiling is this multiple of the worst round, because rounds often differ by half."""
_OPERATIONS = ("writes", "reads", "logins", "operations", "events", "mails", "chunks", "%")
"""The units that vary with load and timing. In any other, such as leader changes, one more is a new failure."""
_FEW = 3
"""An offered count of operations is at least this much above the worst round, because small counts vary most."""


class Known(msgspec.Struct, frozen=True, forbid_unknown_fields=True, omit_defaults=True):
    """One entry, in the words of `sign --waive`. It covers only one `verdict`; `fail` includes not timed."""

    promise: str | tuple[str, ...]
    until: date
    reason: Annotated[str, msgspec.Meta(max_length=_LONGEST_REASON)]
    verdict: Literal["fail", "unknown"] = "fail"
    ceiling: int | float | str | None = None
    """The worst figure that a round may have: a number in the promise's unit, or a duration such as `7s`.

    If the promise counts lost writes or slow clients, a duration limits the time that `judgement._harm` measures.
    """

    def __post_init__(self) -> None:
        if self.ceiling is None:
            return
        if self.verdict != FAIL:
            raise ValueError("an unknown verdict has no figure, so it takes no `ceiling`")
        try:
            usable = 0 <= scalars.duration(self.ceiling, "ms") < math.inf
        except (ValueError, OverflowError):
            usable = False
        if not usable:
            raise ValueError("`ceiling` takes a time such as 7s, or a count such as 2")

    def limit(self, row: Row) -> float | None:
        """Return the ceiling as a count or in ms; None without one, or if it is a time and the verdict has none."""
        return compare(row, self.ceiling).limit

    def excess(self, row: Row) -> str:
        """Return how a verdict is worse than the ceiling; empty if it is not, or if there is no ceiling."""
        found = compare(row, self.ceiling)
        worst, limit = amount(found.worst, found.unit), amount(found.limit, found.unit)
        return {
            None: "",
            Excess.TOTAL_LOSS: "lost even the oldest writes, and no time covers that",
            Excess.NO_FIGURE: "has a round that no figure describes, so no ceiling covers it",
            Excess.WRONG_UNIT: f"counts {row['unit']}, but its ceiling is a time",
            Excess.ABOVE: f"reached {worst}, and its ceiling is {limit}",
        }[found.excess]

    @property
    def waivers(self) -> list[Waiver]:
        """One waiver for each of its promises."""
        named = [self.promise] if isinstance(self.promise, str) else self.promise
        return [Waiver(promise, self.until, " ".join(self.reason.split())) for promise in named]


def _counts_clients(row: Row) -> bool:
    """Return whether the figure says how many clients suffered, and not how much."""
    return str(row["unit"]).startswith("clients")


def _seconds_with_room(ms: float) -> int:
    """Return whole seconds that leave room for variation; above 10 s, a multiple of five."""
    seconds = max(1, math.ceil(_HEADROOM * ms / 1000))
    return seconds if seconds <= 10 else 5 * math.ceil(seconds / 5)


def _offered_ceiling(row: Row) -> str:
    """Return a ceiling with room for variation; empty if no figure measures the harm."""
    if (worst := worst_figure(row)) is None:
        return ""
    if harm := harm_of(row):
        return "" if harm["ms"] is None else f"{_seconds_with_room(harm['ms'])}s"
    if is_time(row):
        return f"{_seconds_with_room(worst)}s"
    if row["unit"].startswith(_OPERATIONS):
        return str(math.ceil(max(_HEADROOM * worst, worst + _FEW)))
    return "" if _counts_clients(row) else str(math.ceil(worst))


def entry_for(name: str, row: Row, day: date) -> str:
    """Return the line of YAML that lists a broken promise as known. `day` is that of its run."""
    promise = name if re.fullmatch(r"\w[\w./-]*", name) else json.dumps(name, ensure_ascii=False)
    rest = f"until: {day + _OFFERED_FOR}, reason: Seen on {day}"
    if not (ceiling := _offered_ceiling(row)):
        return f"- {{promise: {promise}, {rest}}}  # it has no figure, so this covers any failure"
    return f"- {{promise: {promise}, ceiling: {ceiling}, {rest}}}"


def read(source: str) -> list[Known]:
    """Return the entries of a YAML file, or of a list that is written out in JSON."""
    written_out = source.startswith(("[{", "[]"))
    where = "--known" if written_out else source
    try:
        content = json.loads(source) if written_out else yaml_files.read_yaml(Path(source))
        entries = msgspec.convert([] if content is None else content, list[Known])
    except (ValueError, msgspec.ValidationError) as error:
        step = "write a list whose entries have `promise`, `ceiling`, `until` (YYYY-MM-DD) and `reason`"
        raise PlatformError(f"{where}: {error}; {step}") from None
    for waiver in (waiver for entry in entries for waiver in entry.waivers):
        if not all(text and all(map(is_text, text)) for text in (waiver.promise, waiver.reason)):
            raise PlatformError(f"{where}: give {waiver.promise!a} a name and a reason, without control characters")
    if len(as_argument(entries)) > _LONGEST_LIST:
        raise PlatformError(f"{where} has over {_LONGEST_LIST:,} characters: list several promises in one entry")
    return entries


def as_argument(entries: list[Known]) -> str:
    """Return the list as a value of `--known` that needs no file."""
    return json.dumps(msgspec.to_builtins(entries)).replace("$", r"\u0024")  # Kubernetes would expand $(NAME)
