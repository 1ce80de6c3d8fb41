"""Words the load of a run: what was offered and sent, who got in, and how often the store under fault was probed.

The user's own paths are the clients that a platform file defines for the user's applications.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from chaosblink.history import OWN_LOAD, OWN_PATH, store_of
from chaosblink.judgement.checkers.facts import names
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.judgement.impact.served import DELAYED
from chaosblink.recording.clients import REQUEST_LIMIT_MS
from chaosblink.report.graphs.canvas import is_number


def of_run(rounds: Sequence[Round]) -> str:
    """Return the load of these rounds, and where each one holds if they differ; empty if none has recorded it."""
    by_load: dict[str, list[Round]] = {}
    for recorded in rounds:
        if load := recorded.settings.get("load"):
            by_load.setdefault(str(load), []).append(recorded)
    is_alike = len(by_load) == 1 and all(each.settings.get("load") for each in rounds)
    sentences = []
    for load, alike in by_load.items():
        where = "" if is_alike else f" in {names(list(dict.fromkeys(each.experiment for each in alike)))}"
        sentences += [f"The load was {load}{where}.", _of_paths(alike)]
    return " ".join(filter(None, sentences))


def of_people(rounds: Iterable[Counter[str]]) -> str:
    """Say what became of the people who came to log in during these rounds; empty if none came."""
    counts, sentences = sum(rounds, Counter[str]()), []
    if arrived := counts.total() - counts["behind"]:
        out = counts["gave up"] + counts["crowded"]
        fate = f"{out:,} never got in" if out else "all got in"
        waited = f"; {counts[DELAYED]:,} had to retry or wait over {REQUEST_LIMIT_MS / 1000:g} s"
        sentences.append(f"Of {arrived:,} people who came to log in, {fate}{waited if counts[DELAYED] else ''}.")
    if counts["crowded"]:
        sentences.append(f"{counts['crowded']:,} could not even try, because too many were waiting.")
    if counts["behind"]:
        sentences.append(f"Our load generator fell behind and left out {counts['behind']:,} of the planned people.")
    return " ".join(sentences)


def really_sent(rounds: Sequence[Mapping[str, float]]) -> str:
    """Word the requests a second that each source of load `sent` in these rounds."""
    sources = dict.fromkeys(source for each in rounds for source in each)
    parts = [f"{_between([each[source] for each in rounds if source in each])} {source}" for source in sources]
    return f"Requests really sent each second: {', '.join(parts)}." if parts else ""


def _of_paths(rounds: Sequence[Round]) -> str:
    """Say how much each of the user's paths got, unless one of them got the whole load."""
    own = dict.fromkeys(path for each in rounds for path in _intervals(each) if path.startswith(OWN_PATH))
    if not own or (len(own) == 1 and not any(each.with_logins for each in rounds)):
        return ""
    parts = [f"{store_of(path).removeprefix(OWN_PATH)} got {rate(path, rounds)} requests" for path in own]
    return f"Each second, {', '.join(parts)}."


def of_store(rounds: Sequence[Round]) -> str:
    """Say how often our probers wrote to the store under fault, because the run's load does not set that."""
    rates = [
        sum(1000 / ms for path, ms in _intervals(each).items() if store_of(path) == each.store and "/read" not in path)
        for each in rounds
    ]
    return f"Our probers wrote to the store {_between(rates)} times a second." if any(rates) else ""


def rate(path: str, rounds: Sequence[Round]) -> str:
    """Return the requests a second that a path was offered; empty if they are not known."""
    return _between([1000 / ms for each in rounds if (ms := _intervals(each).get(path))])


def _between(rates: Sequence[float]) -> str:
    return " to ".join(dict.fromkeys(f"{round(end(rates), 1):g}" for end in (min, max) if rates))


def _intervals(recorded: Round) -> dict[str, float]:
    """Return the ms between each path's operations. A locustfile sets its own pace."""
    paths = recorded.settings.get("paths")
    intervals = {path: each.get("interval_ms") for path, each in paths.items()} if isinstance(paths, Mapping) else {}
    return {path: ms for path, ms in intervals.items() if is_number(ms) and ms and path != OWN_LOAD}


def lowest(every: Sequence[Mapping[str, Any]]) -> float | None:
    """Return the stated requests or probes a second in the lightest of these `rates` of run.json."""
    return min((each.get("offered") or _probes(each.get("paths") or {}) for each in every), default=None)


def _probes(paths: Mapping[str, Any]) -> float:
    loaded = (path.get("interval_ms") for name, path in paths.items() if name == "login" or name.startswith(OWN_PATH))
    return round(sum(1000 / float(ms) for ms in loaded if ms), 1)
