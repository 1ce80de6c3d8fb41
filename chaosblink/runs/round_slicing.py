"""Shares out the recordings of the clients that span an experiment (`streams`) among the folders of its rounds.

Each round injects one fault, and is judged from its own folder alone. A recording is a file of JSON lines, each an
operation or an event. STOCK_WRITES is that of the *stock clients*: ordinary client libraries, which may hang for long.
"""

from __future__ import annotations

import json
from bisect import bisect_left
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from functools import partial
from operator import attrgetter
from pathlib import Path
from typing import Any, NamedTuple

from chaosblink.history import UNANSWERED_REASON, Tail
from chaosblink.recording.clients import STOCK_PAUSE_MS
from chaosblink.recording.files import ARRIVALS, HISTORY, LOCUST_REQUESTS, OWN_REQUESTS, STOCK_WRITES, TIMELINE
from chaosblink.runs.own_trouble import retry_if_disk_full

_TIME_KEYS = {
    OWN_REQUESTS: ("due", "end"),
    HISTORY: ("due", "end"),
    TIMELINE: ("at", "at"),
    LOCUST_REQUESTS: ("start", "end"),
    ARRIVALS: ("due", "end"),
    STOCK_WRITES: ("start", "end"),
}
"""For each file of the streams, the keys with a line's start and end."""
_by_start = attrgetter("start")


@dataclass(frozen=True, slots=True)
class RoundSpan:
    """The part of the streams that belongs to one round, in ns of the monotonic clock."""

    recovered_before: int
    """When the previous round had recovered, or when all clients had started. The round's recording begins here."""
    injecting: int
    """When its fault was requested."""
    ended: int = 0
    """When the next round's preparation began, which may replace a leader on purpose; 0 if there was none."""


class _Line(NamedTuple):
    """A line of a recording. As a text, it takes a fraction of the memory of a dict."""

    start: int
    end: int
    text: str


def copy_into_rounds(streams: Path, spans: dict[Path, RoundSpan], ended: int) -> None:
    """Copy the streams' lines into each round's folder, from the previous recovery up to the next fault.

    `spans` has the rounds by their folders, and the last one lasts until `ended`. The calm between two faults belongs
    to both rounds: it shows that one recovered, and that the other began healthy. A line that a fault interrupts
    belongs only to that fault's round.
    """
    next_faults = [*(span.injecting for span in spans.values()), ended][1:]
    for name, (start_key, end_key) in _TIME_KEYS.items():
        if not (streams / name).exists():
            continue
        lines = sorted(_as_lines(read_json_lines(streams / name), start_key, end_key), key=_by_start)
        for (folder, span), next_fault in zip(spans.items(), next_faults, strict=True):
            cut = span.ended or next_fault
            first = bisect_left(lines, span.recovered_before, key=_by_start)
            last = bisect_left(lines, cut, key=_by_start)
            begun_in_round = lines[first:last]
            chosen = [line for line in begun_in_round if line.end < cut]
            if name == STOCK_WRITES:
                chosen += _hanging_writes(begun_in_round, cut)
            name_in_round = HISTORY if name == OWN_REQUESTS else name  # a user's locustfile is judged like our clients
            _merge(folder / name_in_round, chosen, start_key)


def merge_into(file: Path, added: Iterable[dict[str, Any]]) -> None:
    """Sort further lines into a round's history or timeline."""
    start_key, _ = _TIME_KEYS[file.name]
    _merge(file, _as_lines(added, start_key, start_key), start_key)


def read_json_lines(file: Path) -> Iterator[dict[str, Any]]:
    """Yield the complete lines of a recording, which may still be growing."""
    return Tail(file, from_start=True).new_lines()


def _hanging_writes(writes: Iterable[_Line], cut: int) -> Iterator[_Line]:
    """Yield the writes that hang at the `cut` (ns), as if they had ended there without an answer.

    If we dropped them, a hanging client would seem to have sent nothing.
    """
    for write in writes:
        hangs_from = write.start + STOCK_PAUSE_MS * 1e6
        if hangs_from < cut <= write.end:
            unanswered = json.loads(write.text) | {"end": cut, "outcome": "unknown", "reason": UNANSWERED_REASON}
            yield _Line(write.start, cut, _text(unanswered))


def _merge(file: Path, added: Iterable[_Line], start_key: str) -> None:
    """Add lines to a recording, and keep it sorted by their starts."""
    together = sorted([*_as_lines(read_json_lines(file), start_key, start_key), *added], key=_by_start)
    retry_if_disk_full(file.parent, partial(_write, file, together))


def _write(file: Path, lines: list[_Line]) -> None:
    with file.open("w") as output:
        output.writelines(line.text for line in lines)


def _as_lines(records: Iterable[dict[str, Any]], start_key: str, end_key: str) -> Iterator[_Line]:
    return (_Line(record[start_key], record[end_key], _text(record)) for record in records)


def _text(record: dict[str, Any]) -> str:
    return json.dumps(record, separators=(",", ":")) + "\n"
