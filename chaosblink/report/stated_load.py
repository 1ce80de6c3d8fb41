"""Words the load of a run for the report: what was offered and sent, who got in, and how often we probed the store.

A round is one injection of a fault. A path is one measuring client, which sends a request every `interval_ms`. The
user's own paths, which begin with USER_PATH_PREFIX, call the user's applications, and USER_LOCUSTFILE_PATH is the
user's locustfile. Probers are our own clients of the store (the database) under fault. People are Locust's simulated
users.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from chaosblink.history import USER_LOCUSTFILE_PATH, USER_PATH_PREFIX, store_of
from chaosblink.judgement.checkers.facts import join_names
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.judgement.impact.served import DELAYED
from chaosblink.recording.clients import REQUEST_LIMIT_MS
from chaosblink.report.graphs.canvas import is_number


def of_run(rounds: Sequence[Round]) -> str:
    """Say what the load was. If the rounds differ, name the experiments of each load. Empty if none was recorded."""
    by_load: dict[str, list[Round]] = {}
    for recorded in rounds:
        if load := recorded.settings.get("load"):
            by_load.setdefault(str(load), []).append(recorded)
    is_alike = len(by_load) == 1 and all(each.settings.get("load") for each in rounds)
    sentences = []
    for load, alike in by_load.items():
        where = "" if is_alike else f" in {join_names(list(dict.fromkeys(each.experiment for each in alike)))}"
        sentences += [f"The load was {load}{where}.", _of_paths(alike)]
    return " ".join(filter(None, sentences))


def of_people(rounds: Iterable[Counter[str]]) -> str:
    """Say what became of the people who came to log in during these rounds; empty if none came."""
    counts = sum(rounds, Counter[str]())  # by outcome
    sentences = []
    if arrived := counts.total() - counts["behind"]:  # `behind`: planned, but our generator never sent them
        locked_out = counts["gave up"] + counts["crowded"]
        fate = f"{locked_out:,} never got in" if locked_out else "all got in"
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
    own_paths = dict.fromkeys(path for each in rounds for path in _intervals(each) if path.startswith(USER_PATH_PREFIX))
    one_got_everything = len(own_paths) == 1 and not any(each.with_logins for each in rounds)
    if not own_paths or one_got_everything:
        return ""
    parts = [f"{store_of(path).removeprefix(USER_PATH_PREFIX)} got {rate(path, rounds)} requests" for path in own_paths]
    return f"Each second, {', '.join(parts)}."


def of_store(rounds: Sequence[Round]) -> str:
    """Say how often our probers wrote to the store under fault, because the run's load does not set that."""
    rates = []
    for recorded in rounds:
        intervals = _intervals(recorded)
        writers = [path for path in intervals if store_of(path) == recorded.store and "/read" not in path]
        rates.append(sum(1000 / intervals[path] for path in writers))
    return f"In all, our measuring clients wrote to the store {_between(rates)} times a second." if any(rates) else ""


def rate(path: str, rounds: Sequence[Round]) -> str:
    """Return the requests a second that a path was offered; empty if they are not known."""
    return _between([1000 / ms for each in rounds if (ms := _intervals(each).get(path))])


def _between(rates: Sequence[float]) -> str:
    """Return `5 to 20`, or `5` if the rates are all alike; empty if there are none."""
    if not rates:
        return ""
    low = f"{round(min(rates), 1):g}"
    high = f"{round(max(rates), 1):g}"
    return low if low == high else f"{low} to {high}"


def _intervals(recorded: Round) -> dict[str, float]:
    """Return the ms between each path's operations. A locustfile sets its own pace."""
    paths = recorded.settings.get("paths")
    intervals = {path: each.get("interval_ms") for path, each in paths.items()} if isinstance(paths, Mapping) else {}
    return {path: ms for path, ms in intervals.items() if is_number(ms) and ms and path != USER_LOCUSTFILE_PATH}


def lowest(every: Sequence[Mapping[str, Any]]) -> float | None:
    """Return the requests a second of the lightest load. `every` has the `rates` of run.json, one for each shard.

    Without an `offered` load, the probes of the logins and of the user's paths are the load.
    """
    return min((each.get("offered") or _probes(each.get("paths") or {}) for each in every), default=None)


def _probes(paths: Mapping[str, Any]) -> float:
    """Return the requests a second of the login prober and the user's paths together."""
    intervals_ms = (
        path.get("interval_ms") for name, path in paths.items() if name == "login" or name.startswith(USER_PATH_PREFIX)
    )
    return round(sum(1000 / float(ms) for ms in intervals_ms if ms), 1)
