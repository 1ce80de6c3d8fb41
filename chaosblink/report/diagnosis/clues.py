"""Picks lines from the servers' logs that may explain an outage, or a server that stayed out of service.

The report quotes them if it knows no better cause. This module parses the usual log formats, and looks for the most
severe "new" warning: one that no server also logs in normal service.

A round is one injection of a fault, and victims are the servers that it hit. All times are ms after the fault, and
from `calm_ms` on, service was normal again. A warning "stands" until its server logs the next one. A stuck server
repeats one warning or falls silent, so the warning that stood longest is the best clue.
"""

from __future__ import annotations

import math
import re
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import pairwise, takewhile
from pathlib import Path
from textwrap import shorten

from chaosblink.history import WallClock
from chaosblink.judgement.checkers.facts import join_names
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.judgement.impact.stages import victims_of
from chaosblink.recording.round_folder import load
from chaosblink.report.diagnosis.explanation import OutageStage
from chaosblink.report.rounds.figures import RoundFigures
from chaosblink.report.rounds.turnover import FailedLogins

_MAX_QUOTES = 4
"""The most warnings that are quoted for one span of time."""
_MAX_QUOTE_LENGTH = 160
"""Characters of a quoted warning."""
_EARLIER_ROUNDS = 2
"""The most earlier rounds that are read to learn what normal service logs."""
_AROUND_MS = 1000
"""A line that is this close to failed logins may be about them; some logs count whole seconds."""
_ZONE_S = 900
"""Time zones differ from UTC by multiples of this many seconds."""
_DAY_S = 86_400
_OUR_LOGS = ("chaos", "chaostoolkit", "writers")
_TIME = re.compile(r"(?<![\d:])(\d\d):(\d\d):(\d\d)(?:[.,](\d+))?")
"""A time of day, such as `12:30:05` or `12:30:05.123`."""
_LINE_READ, _TIME_WITHIN = 1000, 120
"""How many characters of a line are read, and in how many of them its time is looked for."""
_LEVEL = re.compile(
    r"(?:\b(?P<word>WARN(?:ING)?|ERR(?:OR)?|FATAL|PANIC|CRIT(?:ICAL)?|ALERT"
    r"|INFO|NOTICE|LOG|DEBUG|TRACE|DETAIL|HINT|CONTEXT|STATEMENT)\b"  # WARNING:
    r"|(?:\blevel\"?[=:] ?\"?|\"s\":\")(?P<field>\w+)\"?"  # level=warn, "level":"warn" or "s":"W"
    r"|\[(?P<bracket>warn|warning|error|crit|alert|info|notice)\]"  # [warn]
    r"|\.\d{3} (?P<sign>[#*]) )[\]:, ]*"  # 12:30:05.123 # (a warning) or * (a notice)
)
"""The level of a line and the punctuation after it. Exactly one group matches."""
_SERIOUS = re.compile(r"[#wefpa]|crit", re.IGNORECASE)
"""Matches the beginning of a level from `warning` up."""
_SEVERITY = {"p": 4, "a": 4, "c": 4, "f": 3, "e": 2}
"""By the first letter of a level: panic, alert, critical, fatal and error. A warning has 1."""
_CRASH = 4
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
_USER_DATA = re.compile(r"[\w.+-]+@[\w.-]+|(?<!\w)'[^']*'|(?<=: )\"[^\"]*\"$|(?<=\)=)\(.*\)")
"""What may be the users' data, and must not reach a report: `a@b.c`, `'x'`, a final `: "x"`, and `(key)=(x)`."""
_CONTROLS = re.compile(r"\x1b\[[\d;]*m|[\x00-\x08\x0a-\x1f\x7f-\x9f]")
"""Colour codes and control characters."""


@dataclass(frozen=True, slots=True)
class _Warning:
    """A line of a log, `ms` after the fault. `pattern` is its text without numbers, so that repeats compare equal."""

    ms: float
    text: str
    pattern: str
    severity: int = 1


def of_outage(figures: RoundFigures, stages: Sequence[OutageStage]) -> list[str]:
    """Return sentences about the longest unexplained stage of a round's outage; none if it has no such stage."""
    stage = max((each for each in stages if each.unexplained), key=lambda each: each.ms, default=None)
    if stage is None:
        return []
    when = f"in the unexplained time of round {figures.recorded.number}"
    errors = Counter(error for ms, error in figures.evidence.errors if stage.start_ms <= ms <= stage.end_ms)
    answered = [
        f'The most frequent error {when} ({count:,} x) was "{error}".' for error, count in errors.most_common(1)
    ]
    return answered + _sentence(_quotes(figures.recorded, stage.start_ms, stage.end_ms, figures.evidence.calm_ms), when)


def of_missing_server(recorded: Round) -> list[str]:
    """Return a sentence about the time after the fault, for a round in which a server was back late or never."""
    return _sentence(_while_missing(recorded), f"while round {recorded.number} lacked a server")


def of_victim(recorded: Round) -> str:
    """Quote the best clue to why a server was back late or never, preferably from a victim's log."""
    return _first(_while_missing(recorded))


def most_severe(
    recorded: Round, end_ms: float | None = None, only_crashes: bool = False, calm_ms: float = math.inf
) -> str:
    """Quote the most severe new warning of any server, from the fault until `end_ms` or the round's end."""
    end_ms = end_ms or _ms_after_fault(recorded, recorded.events[-1].at)
    return _first(_quotes(recorded, 0, end_ms, calm_ms, min_severity=_CRASH if only_crashes else 0))


def of_logins(figures: RoundFigures, failed: FailedLogins) -> str:
    """Quote the most severe new warning from the time of the failed logins, or else an earlier crash."""
    start_ms, end_ms = failed.start_ms - _AROUND_MS, failed.end_ms + _AROUND_MS
    return _first(_quotes(figures.recorded, start_ms, end_ms, figures.evidence.calm_ms, only_during=True))


def server_logs(recorded: Round) -> list[Path]:
    """Return the round's logs, without our own."""
    return sorted(log for log in recorded.folder.glob("logs/*.log") if log.stem not in _OUR_LOGS)


def _while_missing(recorded: Round) -> list[str]:
    """Quote the warnings from the end of the fault until every server was back, or else until the round's end."""
    fault_end_ms = _ms_after_fault(recorded, recorded.reverted_at or recorded.fault_at)
    round_end_ms = _ms_after_fault(recorded, recorded.events[-1].at)
    end_ms = recorded.settings.get("redundant_ms") or round_end_ms
    start_ms = fault_end_ms if fault_end_ms < end_ms else 0
    return _quotes(recorded, start_ms, end_ms, victims_first=True)


def _ms_after_fault(recorded: Round, at_ns: int) -> float:
    return (at_ns - recorded.fault_at) / 1e6


def _first(quotes: list[str]) -> str:
    return quotes[0] if quotes else ""


def _sentence(quotes: list[str], when: str) -> list[str]:
    return [f"New warnings {when}: {'; '.join(quotes)}."] if quotes else []


def _quotes(
    recorded: Round,
    start_ms: float,
    end_ms: float,
    calm_ms: float = math.inf,
    *,
    victims_first: bool = False,
    min_severity: int = 0,
    only_during: bool = False,
) -> list[str]:
    """Quote the worst new warning of each server. Servers with the same warning share a quotation.

    The most severe come first, then those of victims, then those that stood longest. With `victims_first`, the victims
    outrank severity. With `only_during`, nothing but a crash counts from before `start_ms`.
    """
    servers: dict[str, list[str]] = defaultdict(list)  # all three by pattern
    examples: dict[str, _Warning] = {}
    stood_ms = Counter[str]()
    for server, warnings in _new_warnings(recorded, calm_ms).items():
        candidates = [each for each in warnings if each.ms <= end_ms and each.severity >= min_severity]
        if only_during:
            candidates = [each for each in candidates if each.ms >= start_ms or each.severity >= _CRASH]
        if worst := _worst(candidates, start_ms, end_ms):
            warning, ms = worst
            servers[warning.pattern].append(server)
            examples.setdefault(warning.pattern, warning)
            stood_ms[warning.pattern] += ms

    victims = set(victims_of(recorded))

    def rank(pattern: str) -> tuple[int, ...]:
        only_bystanders = victims.isdisjoint(servers[pattern])
        return victims_first and only_bystanders, -examples[pattern].severity, only_bystanders, -stood_ms[pattern]

    quotes = []
    for pattern in sorted(stood_ms, key=rank)[:_MAX_QUOTES]:
        redacted = _USER_DATA.sub("...", examples[pattern].text)
        quotes.append(f'{join_names(servers[pattern])}: "{shorten(redacted, _MAX_QUOTE_LENGTH)}"')
    return quotes


def _worst(warnings: list[_Warning], start_ms: float, end_ms: float) -> tuple[_Warning, int] | None:
    """Return a server's most severe warning, and for how many ms it stood. An earlier crash counts too."""
    during = [each for each in warnings if each.ms >= start_ms]
    if warnings and not during:  # a server that got stuck earlier is silent now, so its last warning still stands
        during = [replace(warnings[-1], ms=start_ms)]
    stood_ms = _standing(during, end_ms)
    crashes = [each for each in warnings if each.severity >= _CRASH]
    worst = max([*during, *crashes], key=lambda each: (each.severity, stood_ms[each.pattern]), default=None)
    return (worst, stood_ms[worst.pattern]) if worst else None


def _standing(warnings: list[_Warning], end_ms: float) -> Counter[str]:
    """Return for how many ms each pattern was the server's latest warning."""
    stood_ms = Counter[str]()
    end_marker = _Warning(end_ms, text="", pattern="")
    for warning, following in pairwise([*warnings, end_marker]):
        stood_ms[warning.pattern] += round(following.ms - warning.ms)
    return stood_ms


def _new_warnings(recorded: Round, calm_ms: float) -> dict[str, list[_Warning]]:
    """Return each server's warnings, without those that any server also logs in normal service.

    Normal service is the time before the fault of this round or an earlier one, and from `calm_ms` on. A crash is
    dropped only if the same server had already logged it before this fault.
    """
    by_server = {log.stem: list(_warnings(log, recorded)) for log in server_logs(recorded)}
    all_warnings = [warning for warnings in by_server.values() for warning in warnings]
    usual = {warning.pattern for warning in all_warnings if not 0 <= warning.ms < calm_ms}
    if any(warning.pattern not in usual for warning in all_warnings):  # read earlier rounds only if they can matter
        usual.update(_before_earlier_faults(recorded))
    new = {}
    for server, warnings in by_server.items():
        before_fault = {warning.pattern for warning in warnings if warning.ms < 0}
        new[server] = [
            warning
            for warning in warnings
            if warning.pattern not in (before_fault if warning.severity >= _CRASH else usual)
        ]
    return new


def _before_earlier_faults(recorded: Round) -> Iterator[str]:
    """Yield the patterns of the warnings that the previous rounds logged before their own faults."""
    folders = sorted(each for each in recorded.folder.parent.glob("round-*") if each.name < recorded.folder.name)
    for earlier in map(load, folders[-_EARLIER_ROUNDS:]):
        for log in server_logs(earlier):
            yield from (each.pattern for each in takewhile(lambda each: each.ms < 0, _warnings(log, earlier)))


def _warnings(log: Path, recorded: Round) -> Iterator[_Warning]:
    """Yield the warnings of one of a round's logs; none if their time after the fault is unknown."""
    if recorded.t0 is None or not (clock := WallClock.of_round(recorded.settings)):
        return
    for ms, line in _timed_lines(log, clock.utc_time(recorded.t0).timestamp()):
        level, text = _level_and_text(line)
        is_continuation = line[:1].isspace()
        # An error of the operating system counts even if the server logs it without a level, or as a mere LOG.
        is_system_error = level in ("", "LOG") and not is_continuation and _SYSTEM_ERROR.search(text)
        if text and (_SERIOUS.match(level) or is_system_error):
            yield _Warning(ms, text, pattern=_NUMBERS.sub("", text), severity=_severity(level, text))


def _level_and_text(line: str) -> tuple[str, str]:
    """Split a line into its level, which may be empty, and the message after it."""
    if match := _LEVEL.search(line):
        return "".join(match.groups("")), line[match.end() :].strip()
    return "", line.strip()


def _severity(level: str, text: str) -> int:
    by_level = _SEVERITY.get(level[:1].lower(), 1)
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
    for line in (_CONTROLS.sub("", each[:_LINE_READ]) for each in lines):
        if time := _TIME.search(line[:_TIME_WITHIN]):
            hours, minutes, seconds, fraction = time.groups("999")  # without a fraction, assume the end of that second
            after_s = 3600 * int(hours) + 60 * int(minutes) + float(f"{seconds}.{fraction}") - fault_s
            # A log has the local time of day, and `fault_s` is a Unix time. The first line was written within minutes
            # of the fault, so the whole quarters of an hour between the two are due to the date and the time zone.
            if zone_s is None:
                zone_s = _ZONE_S * round(after_s / _ZONE_S)
            # Wrap into 12 hours before or after the fault, in case the log crosses midnight.
            ms = 1000 * ((after_s - zone_s + _DAY_S / 2) % _DAY_S - _DAY_S / 2)
        yield ms, line
