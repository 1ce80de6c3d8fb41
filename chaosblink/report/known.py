"""Reads a team's list of known failures: promises that may be broken until a day, each up to a ceiling."""

from __future__ import annotations

import json
import math
import re
from datetime import date, timedelta
from pathlib import Path
from typing import Annotated, Literal

import msgspec

from chaosblink import scalars, yaml_files
from chaosblink.instances import PlatformError
from chaosblink.report.verdict_view import FAIL, Row, amount
from chaosblink.signoff.signature import Waiver, is_text

_LONGEST_REASON = 300
"""The most characters in a reason, which becomes that of a waiver when the run is signed."""
_LONGEST_LIST = 100_000
"""The most characters in a list, which reaches a cluster's Job as one argument."""
_OFFERED_FOR = timedelta(days=30)
_HEADROOM = 1.1
"""An offered ceiling is this factor above a measured time, which differs a little in every run."""


class Known(msgspec.Struct, frozen=True, forbid_unknown_fields=True, omit_defaults=True):
    """One entry, in the words of `sign --waive`. It covers only one `verdict`; `fail` includes not timed."""

    promise: str | tuple[str, ...]
    until: date
    reason: Annotated[str, msgspec.Meta(max_length=_LONGEST_REASON)]
    verdict: Literal["fail", "unknown"] = "fail"
    ceiling: int | float | str | None = None
    """The worst figure that a round may have: a number in the promise's unit, or a duration such as `7s`."""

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
        """Return the ceiling in a verdict's unit; None without one, or if it is a time and the figure is not."""
        try:
            return scalars.duration(self.ceiling, "ms") if _is_time(row) else scalars.number(str(self.ceiling))
        except ValueError:
            return None

    def excess(self, row: Row) -> str:
        """Return how a verdict is worse than the ceiling; empty if it is not, or if there is no ceiling."""
        if self.ceiling is None:
            return ""
        limit, worst = self.limit(row), _worst(row)
        if worst is None:
            return "has a round that no figure describes, so no ceiling covers it"
        if limit is None:
            return f"counts {row['unit']}, but its ceiling is a time"
        if worst > limit:
            return f"reached {amount(worst, row['unit'])}, and its ceiling is {amount(limit, row['unit'])}"
        return ""

    @property
    def waivers(self) -> list[Waiver]:
        """One waiver for each of its promises."""
        named = [self.promise] if isinstance(self.promise, str) else self.promise
        return [Waiver(promise, self.until, " ".join(self.reason.split())) for promise in named]


def _is_time(row: Row) -> bool:
    return str(row["unit"]).partition(" ")[0] == "ms"


def _worst(row: Row) -> float | None:
    """Return the worst round's figure; None if a round has none, or if something else broke the promise."""
    rounds = (row["measured"] or {}).get("rounds") or [None]
    if None in rounds or (row["verdict"] == FAIL and max(rounds) <= (row["bound"] or 0)):
        return None
    return float(max(rounds))


def entry_for(name: str, row: Row, day: date) -> str:
    """Return the line of YAML that lists a broken promise as known. `day` is that of its run."""
    promise = name if re.fullmatch(r"\w[\w./-]*", name) else json.dumps(name, ensure_ascii=False)
    rest = f"until: {day + _OFFERED_FOR}, reason: Seen on {day}"
    if (worst := _worst(row)) is None:
        return f"- {{promise: {promise}, {rest}}}  # it has no figure, so this covers any failure"
    ceiling = f"{math.ceil(worst * _HEADROOM / 100) / 10:g}s" if _is_time(row) else math.ceil(worst)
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
