"""Quotes what the servers logged during an unexplained outage, or while a server stayed out of service.

It parses the usual formats of logs, and quotes the most severe line that no server logs in normal service. Times are
ms after the fault. From `calm_ms` on, service was normal again.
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
from chaosblink.judgement.checkers.facts import names
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.judgement.impact.stages import victims_of
from chaosblink.recording.round_folder import load
from chaosblink.report.diagnosis.explanation import OutageStage
from chaosblink.report.rounds.figures import RoundFigures
from chaosblink.report.rounds.turnover import FailedLogins

_QUOTED = 4
"""The most warnings that are quoted for one span of time."""
_LONGEST = 160
"""Characters of a quoted warning."""
_EARLIER = 2
"""The most earlier rounds that are read to learn what normal service logs."""
_AROUND_MS = 1000
"""A line that is this close to failed logins may be about them; some logs count whole seconds."""
_ZONE_S = 900
"""Time zones differ from UTC by multiples of this many seconds."""
_DAY_S = 86_400
_OUR_LOGS = ("chaos", "chaostoolkit", "writers")
_TIME = re.compile(r"(?<![\d:])(\d\d):(\d\d):(\d\d)(?:[.,](\d+))?")
_LEVEL = re.compile(
    r"(?:\b(?P<word>WARN(?:ING)?|ERR(?:OR)?|FATAL|PANIC|CRIT(?:ICAL)?|ALERT"
    r"|INFO|NOTICE|LOG|DEBUG|TRACE|DETAIL|HINT|CONTEXT|STATEMENT)\b"
    r"|(?:\blevel\"?[=:] ?\"?|\"s\":\")(?P<field>\w+)\"?"
    r"|\[(?P<bracket>warn|warning|error|crit|alert|info|notice)\]"
    r"|\.\d{3} (?P<sign>[#*]) )[\]:, ]*"
)
_SERIOUS = re.compile(r"[#wefpa]|crit", re.IGNORECASE)
"""Matches the beginning of a level from `warning` up."""
_SEVERITY = {"p": 4, "a": 4, "c": 4, "f": 3, "e": 2}
"""By the first letter of a level: panic, alert, critical, fatal and error. A warning has 1."""
_CRASH, _CAUSE = 4, 5
_OF_SYSTEM = re.compile(
    "No space left on device|Disk quota exceeded|Input/output error|Read-only file system|Too many open files"
    "|Cannot allocate memory|out of memory",
    re.IGNORECASE,
)
"""The operating system's errors. They name a cause, so they outrank every level."""
_ROUTINE = re.compile(r"starting up|shutting down|in recovery mode|not yet accepting|^terminating |^Traceback ")
"""What accompanies any restart or error. Servers log it at a high level, but it explains nothing."""
_NUMBERS = re.compile(r"\b\w*\d\w*")
_VALUES = re.compile(r"[\w.+-]+@[\w.-]+|(?<!\w)'[^']*'|(?<=: )\"[^\"]*\"$|(?<=\)=)\(.*\)")
"""What looks like the users' data, which must not travel from the logs into a report."""
_CONTROLS = re.compile(r"\x1b\[[\d;]*m|[\x00-\x08\x0a-\x1f\x7f-\x9f]")


@dataclass(frozen=True, slots=True)
class _Warning:
    """A line of a log, `ms` after the fault. Lines of one `kind` differ only in their numbers."""

    ms: float
    text: str
    kind: str
    severity: int = 1


def of_outage(one: RoundFigures, stages: Sequence[OutageStage]) -> list[str]:
    """Return sentences about the longest unexplained stage of a round's outage; none if it has no such stage."""
    stage = max((each for each in stages if each.unexplained), key=lambda each: each.ms, default=None)
    if stage is None:
        return []
    when = f"in the unexplained time of round {one.recorded.number}"
    errors = Counter(error for ms, error in one.evidence.errors if stage.start_ms <= ms <= stage.end_ms)
    answered = [
        f'The most frequent error {when} ({count:,} x) was "{error}".' for error, count in errors.most_common(1)
    ]
    return answered + _sentence(_quotes(one.recorded, stage.start_ms, stage.end_ms, one.evidence.calm_ms), when)


def of_missing_server(recorded: Round) -> list[str]:
    """Return a sentence about the time after the fault, for a round in which a server was back late or never."""
    return _sentence(_while_missing(recorded), f"while round {recorded.number} lacked a server")


def of_victim(recorded: Round) -> str:
    """Return only the first quotation of `of_missing_server`."""
    return next(iter(_while_missing(recorded)), "")


def most_severe(
    recorded: Round, end_ms: float | None = None, only_crashes: bool = False, calm_ms: float = math.inf
) -> str:
    """Quote the most severe new warning of any server, from the fault until `end_ms` or the round's end."""
    end_ms = end_ms or (recorded.events[-1].at - recorded.hit_at) / 1e6
    return next(iter(_quotes(recorded, 0, end_ms, calm_ms, least=_CRASH if only_crashes else 0)), "")


def of_logins(one: RoundFigures, failed: FailedLogins) -> str:
    """Quote the most severe new warning from the time of the failed logins, or else an earlier crash."""
    start_ms, end_ms = failed.start_ms - _AROUND_MS, failed.end_ms + _AROUND_MS
    return next(iter(_quotes(one.recorded, start_ms, end_ms, one.evidence.calm_ms, only_during=True)), "")


def server_logs(recorded: Round) -> list[Path]:
    """Return the round's logs, without our own."""
    return sorted(log for log in recorded.folder.glob("logs/*.log") if log.stem not in _OUR_LOGS)


def _while_missing(recorded: Round) -> list[str]:
    start, end = ((at - recorded.hit_at) / 1e6 for at in (recorded.reverted or recorded.hit_at, recorded.events[-1].at))
    end = recorded.settings.get("redundant_ms") or end
    return _quotes(recorded, start if start < end else 0, end, victims_first=True)


def _sentence(quotes: list[str], when: str) -> list[str]:
    return [f"New warnings {when}: {'; '.join(quotes)}."] if quotes else []


def _quotes(
    recorded: Round,
    start_ms: float,
    end_ms: float,
    calm_ms: float = math.inf,
    *,
    victims_first: bool = False,
    least: int = 0,
    only_during: bool = False,
) -> list[str]:
    """Quote one warning of each server: the most severe first, then those of victims, then those that stood longest."""
    victims = set(victims_of(recorded))
    servers, chosen, stood = defaultdict[str, list[str]](list), dict[str, _Warning](), Counter[str]()
    for server, warnings in _new_warnings(recorded, calm_ms).items():
        new = [each for each in warnings if each.ms <= end_ms and each.severity >= least]
        new = [each for each in new if not only_during or each.ms >= start_ms or each.severity >= _CRASH]
        if worst := _worst(new, start_ms, end_ms):
            warning, ms = worst
            servers[warning.kind].append(server)
            chosen.setdefault(warning.kind, warning)
            stood[warning.kind] += ms

    def rank(kind: str) -> tuple[int, ...]:
        bystander = victims.isdisjoint(servers[kind])
        return victims_first and bystander, -chosen[kind].severity, bystander, -stood[kind]

    kinds = sorted(stood, key=rank)[:_QUOTED]
    return [f'{names(servers[kind])}: "{shorten(_VALUES.sub("...", chosen[kind].text), _LONGEST)}"' for kind in kinds]


def _worst(new: list[_Warning], start_ms: float, end_ms: float) -> tuple[_Warning, int] | None:
    """Return a server's most severe warning, and for how many ms it stood. An earlier crash counts too."""
    # A server that got stuck earlier is silent now, so its last warning still stands.
    during = [each for each in new if each.ms >= start_ms] or [replace(each, ms=start_ms) for each in new[-1:]]
    stood, crashes = _standing(during, end_ms), [each for each in new if each.severity >= _CRASH]
    worst = max([*during, *crashes], key=lambda each: (each.severity, stood[each.kind]), default=None)
    return (worst, stood[worst.kind]) if worst else None


def _standing(warnings: list[_Warning], end_ms: float) -> Counter[str]:
    """Return for how many ms each kind was the server's latest warning. A stuck server repeats one, or falls silent."""
    stood = Counter[str]()
    for each, following in pairwise([*warnings, _Warning(end_ms, "", "")]):
        stood[each.kind] += round(following.ms - each.ms)
    return stood


def _new_warnings(recorded: Round, calm_ms: float) -> dict[str, list[_Warning]]:
    """Return each server's warnings, without the kinds that any server also logs in normal service.

    That is before the fault of this round or an earlier one, and from `calm_ms` on. A crash is usual only in a log that
    had it before this fault.
    """
    logs = {log.stem: [*_warnings(log, recorded)] for log in server_logs(recorded)}
    usual = {each.kind for own in logs.values() for each in own if not 0 <= each.ms < calm_ms}
    if any(each.kind not in usual for own in logs.values() for each in own):
        usual |= {*_before_earlier_faults(recorded)}
    new = {}
    for server, own in logs.items():
        old = {each.kind for each in own if each.ms < 0}
        new[server] = [each for each in own if each.kind not in (old if each.severity >= _CRASH else usual)]
    return new


def _before_earlier_faults(recorded: Round) -> Iterator[str]:
    folders = sorted(each for each in recorded.folder.parent.glob("round-*") if each.name < recorded.folder.name)
    for earlier in map(load, folders[-_EARLIER:]):
        for log in server_logs(earlier):
            yield from (each.kind for each in takewhile(lambda each: each.ms < 0, _warnings(log, earlier)))


def _warnings(log: Path, recorded: Round) -> Iterator[_Warning]:
    """Yield the warnings of one of a round's logs; none if their time after the fault is unknown."""
    if recorded.t0 is None or not (clock := WallClock.of(recorded.settings)):
        return
    for ms, line in _timed_lines(log, clock.at(recorded.t0).timestamp()):
        match = _LEVEL.search(line)
        level, text = ("".join(match.groups("")), line[match.end() :].strip()) if match else ("", line.strip())
        is_cause = level in ("", "LOG") and not line[:1].isspace() and _OF_SYSTEM.search(text)
        if text and (_SERIOUS.match(level) or is_cause):
            yield _Warning(ms, text, _NUMBERS.sub("", text), _severity(level, text))


def _severity(level: str, text: str) -> int:
    by_level = _SEVERITY.get(level[:1].lower(), 1)
    if _OF_SYSTEM.search(text):
        return _CAUSE + by_level
    return 0 if _ROUTINE.search(text) else by_level


def _timed_lines(log: Path, fault_s: float) -> Iterator[tuple[float, str]]:
    """Yield each line with its ms after the fault, in any time zone. A line without a time has that of the last one."""
    try:
        lines = log.read_text(encoding="utf-8", errors="replace").splitlines()
    except OSError:
        return
    ms, zone_s = 0.0, None
    for line in (_CONTROLS.sub("", each[:1000]) for each in lines):
        if time := _TIME.search(line[:120]):
            hours, minutes, seconds, fraction = time.groups("999")
            after_s = 3600 * int(hours) + 60 * int(minutes) + float(f"{seconds}.{fraction}") - fault_s
            if zone_s is None:
                zone_s = _ZONE_S * round(after_s / _ZONE_S)
            ms = 1000 * ((after_s - zone_s + _DAY_S / 2) % _DAY_S - _DAY_S / 2)
        yield ms, line
