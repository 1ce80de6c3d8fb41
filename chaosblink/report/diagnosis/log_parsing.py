"""Reads the warnings in the servers' logs of one round (one injection of a fault), whatever the product's log format.

Each warning gets its time in ms after the fault, and a severity by which `clues` chooses the ones that it quotes.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from chaosblink.history import WallClock
from chaosblink.judgement.checkers.rounds import Round

_TIME_ZONE_STEP_S = 900
"""Time zones differ from UTC by multiples of this many seconds."""
_DAY_S = 86_400
_OUR_LOGS = ("chaos", "chaostoolkit", "writers")
_TIME = re.compile(r"(?<![\d:])(\d\d):(\d\d):(\d\d)(?:[.,](\d+))?")
"""A time of day, such as `12:30:05` or `12:30:05.123`."""
_MAX_LINE_LENGTH, _TIME_SEARCH_LENGTH = 1000, 120
"""How many characters of a line are read, and in how many of them its time is looked for."""
_LEVEL = re.compile(
    r"(?:\b(?P<word>WARN(?:ING)?|ERR(?:OR)?|FATAL|PANIC|CRIT(?:ICAL)?|ALERT"
    r"|INFO|NOTICE|LOG|DEBUG|TRACE|DETAIL|HINT|CONTEXT|STATEMENT)\b"  # WARNING:
    r"|(?:\blevel\"?[=:] ?\"?|\"s\":\")(?P<field>\w+)\"?"  # level=warn, "level":"warn" or "s":"W"
    r"|\[(?P<bracket>warn|warning|error|crit|alert|info|notice)\]"  # [warn]
    r"|\.\d{3} (?P<sign>[#*]) )[\]:, ]*"  # 12:30:05.123 # (a warning) or * (a notice)
)
"""The level of a line and the punctuation after it. Exactly one group matches."""
_WARNING_OR_WORSE = re.compile(r"[#wefpa]|crit", re.IGNORECASE)
"""Matches the beginning of a level from `warning` up."""
_SEVERITY_BY_INITIAL = {"p": 4, "a": 4, "c": 4, "f": 3, "e": 2}
"""By the first letter of a level: panic, alert, critical, fatal and error. A warning has 1."""
CRASH_SEVERITY = 4
"""From this severity on, a line counts as a crash."""
_SYSTEM_ERROR_BONUS = 5
"""Added to the severity of an error of the operating system."""
_SYSTEM_ERROR = re.compile(
    "No space left on device|Disk quota exceeded|Input/output error|Read-only file system|Too many open files"
    "|Cannot allocate memory|out of memory",
    re.IGNORECASE,
)
"""The operating system's errors. They name a cause, so they outrank every level."""
_ROUTINE = re.compile(r"starting up|shutting down|in recovery mode|not yet accepting|^terminating |^Traceback ")
"""What accompanies any restart or error. Servers log it at a high level, but it explains nothing."""
_NUMBERS = re.compile(r"\b\w*\d\w*")
"""A word with a digit in it, such as a process id."""
_CONTROLS = re.compile(r"\x1b\[[\d;]*m|[\x00-\x08\x0a-\x1f\x7f-\x9f]")
"""Colour codes and control characters."""


@dataclass(frozen=True, slots=True)
class LogWarning:
    """A line of a log, `ms` after the fault. `pattern` is its text without numbers, so that repeats compare equal."""

    ms: float
    text: str
    pattern: str
    severity: int = 1


def server_logs(recorded: Round) -> list[Path]:
    """Return the round's logs, without our own."""
    return sorted(log for log in recorded.folder.glob("logs/*.log") if log.stem not in _OUR_LOGS)


def read_warnings(log: Path, recorded: Round) -> Iterator[LogWarning]:
    """Yield the warnings of one of a round's logs; none if their time after the fault is unknown."""
    if recorded.t0 is None or not (clock := WallClock.of_round(recorded.settings)):
        return
    for ms, line in _timed_lines(log, clock.utc_time(recorded.t0).timestamp()):
        level, text = _level_and_text(line)
        is_continuation = line[:1].isspace()
        # An error of the operating system counts even if the server logs it without a level, or as a mere LOG.
        is_system_error = level in ("", "LOG") and not is_continuation and _SYSTEM_ERROR.search(text)
        if text and (_WARNING_OR_WORSE.match(level) or is_system_error):
            yield LogWarning(ms, text, pattern=_NUMBERS.sub("", text), severity=_severity(level, text))


def _level_and_text(line: str) -> tuple[str, str]:
    """Split a line into its level, which may be empty, and the message after it."""
    if match := _LEVEL.search(line):
        return "".join(match.groups("")), line[match.end() :].strip()
    return "", line.strip()


def _severity(level: str, text: str) -> int:
    by_level = _SEVERITY_BY_INITIAL.get(level[:1].lower(), 1)
    if _SYSTEM_ERROR.search(text):
        return _SYSTEM_ERROR_BONUS + by_level
    return 0 if _ROUTINE.search(text) else by_level


def _timed_lines(log: Path, fault_s: float) -> Iterator[tuple[float, str]]:
    """Yield each line with its ms after the fault, in any time zone. A line without a time has that of the last one."""
    try:
        lines = log.read_text(encoding="utf-8", errors="replace").splitlines()
    except OSError:
        return
    ms = 0.0
    zone_s = None
    for line in (_CONTROLS.sub("", each[:_MAX_LINE_LENGTH]) for each in lines):
        if time := _TIME.search(line[:_TIME_SEARCH_LENGTH]):
            hours, minutes, seconds, fraction = time.groups("999")  # without a fraction, assume the end of that second
            after_s = 3600 * int(hours) + 60 * int(minutes) + float(f"{seconds}.{fraction}") - fault_s
            # A log has the local time of day, and `fault_s` is a Unix time. The first line was written within minutes
            # of the fault, so the whole quarters of an hour between the two are due to the date and the time zone.
            if zone_s is None:
                zone_s = _TIME_ZONE_STEP_S * round(after_s / _TIME_ZONE_STEP_S)
            # Wrap into 12 hours before or after the fault, in case the log crosses midnight.
            ms = 1000 * ((after_s - zone_s + _DAY_S / 2) % _DAY_S - _DAY_S / 2)
        yield ms, line
