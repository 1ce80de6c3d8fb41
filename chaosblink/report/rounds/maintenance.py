"""Words what happened during a watched maintenance, which is a user's own command in place of a fault.

For the report, the command's output goes on one timeline with the clients' interruptions, the lost writes, the new
leaders and the servers' restarts. The command began at `fault_at` (ns).

A round is one run of the command, and a store is one replicated database. A server's key is `component/name`. `role`
events come from our observer, which polls each server; an empty role means that the server did not answer.
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import groupby, pairwise
from math import inf
from typing import Any, NamedTuple

from chaosblink.history import MAINTENANCE, USER_PATH_PREFIX, Event, Operation, store_of
from chaosblink.judgement.checkers.coverage import LOGIN_PATH
from chaosblink.judgement.checkers.facts import format_duration, join_names
from chaosblink.judgement.checkers.failures import errors_as_suffix
from chaosblink.judgement.checkers.leaders import leadership_of
from chaosblink.judgement.checkers.maintenance import (
    OUTPUT_PREFIX,
    interruption_spans,
    maintenance_data,
    server_changes,
    timing_clients,
)
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.judgement.checkers.server_copies import compare_with_final_reads
from chaosblink.judgement.checkers.spans import merge_spans
from chaosblink.judgement.checkers.windows import MIN_WINDOW_NS
from chaosblink.report.wording import class_of, counted

LINE, HARM, CHANGE = "line", "harm", "change"
"""The kinds of entry: a line of the command's output, harm to the clients, and a change of a server."""
AROUND = 12
"""Lines of output that the page shows before and after each event; events.log has all of them."""
_ROUNDING_NS = 100_000
"""The interruptions are rounded to 0.1 ms, so one may seem to begin this much after its first failure."""


class Entry(NamedTuple):
    """A row of the timeline: seconds after the start, LINE, HARM or CHANGE, and an interruption's length."""

    seconds: float
    kind: str
    text: str
    lasted_s: float = 0.0


class _RoleChange(NamedTuple):
    """A change of the server `key` that the observer saw. `how` is `new role` or `was away`."""

    key: str
    how: str
    entry: Entry


@dataclass(frozen=True, slots=True)
class Watched:
    """A maintenance as the report shows it. Each of `servers` has a name, what happened, and both versions."""

    command: str
    summary: str
    timeline: list[Entry]
    servers: list[list[str]]


def watched(recorded: Round) -> Watched | None:
    """Return what a round's maintenance did; None if the round had a fault instead."""
    if not (maintenance := maintenance_data(recorded)) or recorded.t0 is None:
        return None
    new_leaders = list(_leaders(recorded))
    role_changes = list(_role_changes(recorded))
    entries = [*_output(recorded), *_interruptions(recorded), *_losses(recorded), *new_leaders]
    entries += [change.entry for change in role_changes]
    entries.sort(key=lambda entry: entry.seconds)

    # The servers by key, as we found them before and after the command. The second look may be missing.
    before = maintenance["before"]
    after = maintenance.get("after") or {}
    # The last word about a server wins: `was away` sorts after `new role`, and comparing the looks outweighs both.
    changed = {change.key: change.how for change in sorted(role_changes, key=lambda change: change.how)}
    changed |= server_changes(before, after or before)
    keys = sorted({**before, **after})
    if_no_change = "unchanged" if after else "not known"
    rows = [
        [_name(key), changed.get(key, if_no_change), _version(before.get(key)), _version(after.get(key))]
        for key in keys
    ]

    unseen_reasons = [each["why"] for each in recorded.settings.get("unseen", {}).values()]
    summary = [f"{why[0].upper()}{why[1:]}." for why in unseen_reasons]
    if changed or not unseen_reasons:  # if we could not see some servers, do not claim that none changed
        changed_servers = {key: changed[key] for key in keys if key in changed}
        summary.append(_changed(changed_servers) if after else "The servers were not compared afterwards.")
    if new_leaders:
        times = "once" if len(new_leaders) == 1 else f"{len(new_leaders)} times"
        summary.append(f"The leader changed {times}.")
    summary += [*_longest(entries), *_total(recorded)]
    return Watched(
        command=maintenance.get("begins", ""),
        summary=" ".join(summary),
        timeline=list(_shortened(entries)),
        servers=rows,
    )


def _name(key: str) -> str:
    return key.partition("/")[2]


def _version(server: dict[str, Any] | None) -> str:
    """Return a server's version and image; empty if the server did not exist."""
    if server is None:
        return ""
    return ", ".join(filter(None, (server.get("version"), server.get("image")))) or "not reported"


def _changed(servers: dict[str, str]) -> str:
    """Word how the servers changed, grouped by the kind of change."""
    alike: dict[str, list[str]] = {}
    for key, how in servers.items():
        alike.setdefault(how, []).append(_name(key))
    parts = [f"{how.capitalize()}: {join_names(each)}." for how, each in alike.items()]
    return " ".join(parts) or "No server changed: we saw no restart, no new role and no new version."


def _longest(entries: list[Entry]) -> Iterator[str]:
    """Yield a sentence on when the longest interruption began, and after which line of the output."""
    worst = max(entries, key=lambda entry: entry.lasted_s, default=None)
    if worst and worst.lasted_s:
        lines = [each.text.strip() for each in entries if each.kind == LINE and each.seconds <= worst.seconds]
        step = f', after the line "{lines[-1][:80]}"' if lines else ""
        yield f"The longest interruption began at {worst.seconds:.1f} s{step}."


def _total(recorded: Round) -> Iterator[str]:
    if spans := interruption_spans(timing_clients(recorded), recorded.fault_at):
        total_s = sum(end - start for start, end in spans) / 1e9
        yield f"In all, {counted(len(spans), 'interruption')} took {format_duration(1000 * total_s)}."


def _seconds(recorded: Round, at: int) -> float:
    return (at - recorded.fault_at) / 1e9


def _output(recorded: Round) -> Iterator[Entry]:
    """Yield the lines that the command printed, and then how it ended."""
    end_event = None
    last_line_s = 0.0
    for event in recorded.events:
        if event.kind == "mark" and (text := str(event.data.get("text"))).startswith(OUTPUT_PREFIX):
            last_line_s = _seconds(recorded, event.at)
            yield Entry(last_line_s, LINE, text.removeprefix(OUTPUT_PREFIX))
        elif event.kind == MAINTENANCE and "ends" in event.data:
            end_event = event
    if end_event:
        failure = end_event.data["ends"]  # empty if the command succeeded
        ended_s = max(last_line_s, _seconds(recorded, end_event.at))
        yield Entry(ended_s, HARM if failure else CHANGE, f"The maintenance {failure or 'succeeded'}")


def _interruptions(recorded: Round) -> Iterator[Entry]:
    """Yield one entry for each time in which any prober of a store, a path or the logins was without service."""
    for store, same in groupby(timing_clients(recorded), key=lambda client: store_of(client.path)):
        clients = list(same)
        spans = interruption_spans(clients, recorded.fault_at)
        failures = (op for client in clients for op in client.operations if op.outcome != "ok")
        failures_by_span: list[list[Operation]] = [[] for _ in spans]
        for op in failures:  # each belongs to the last interruption that had begun by its start
            if spans_begun := bisect_right(spans, (op.start + _ROUNDING_NS, inf)):
                failures_by_span[spans_begun - 1].append(op)
        for (start, end), failed in zip(spans, failures_by_span, strict=True):
            lasted_s = (end - start) / 1e9
            what = counted(len(failed), "login" if store == LOGIN_PATH else "request") if failed else "nothing"
            text = (
                f"{store.removeprefix(USER_PATH_PREFIX)}: "
                f"interrupted for {format_duration(1000 * lasted_s)}; {what} failed"
            )
            yield Entry(_seconds(recorded, start), HARM, text + errors_as_suffix(failed), lasted_s)


def _losses(recorded: Round) -> Iterator[Entry]:
    """Yield an entry for each cluster of lost writes, at the time when the first was acknowledged."""
    written = recorded.all_writes
    for store in dict.fromkeys(read.store for read in recorded.final_reads):
        copies = compare_with_final_reads(written, recorded.final_reads, store)  # one for each server
        lost_ids = {write_id for copy in copies for write_id in copy.lost + copy.lost_plain}
        times = [op.end for op in written if op.id in lost_ids]
        for start, end in merge_spans(((at, at) for at in times), MIN_WINDOW_NS):
            writes = counted(sum(start <= at <= end for at in times), "write")
            text = f"{store.removeprefix(USER_PATH_PREFIX)}: lost {writes}, acknowledged from now until"
            yield Entry(_seconds(recorded, start), HARM, f"{text} {_seconds(recorded, end):.1f} s")


def _leaders(recorded: Round) -> Iterator[Entry]:
    """Yield an entry for each change of leader, in the stores that have one."""
    for store in (each for each in recorded.stores("all") if class_of(each.partition("-")[0]).leading):
        for old, new in pairwise(leadership_of(recorded, store).observed_terms):
            if old.server != new.server and new.since > recorded.fault_at:
                text = f"{store}: {new.server} takes over from {old.server}"
                yield Entry(_seconds(recorded, new.since), CHANGE, text)


def _role_changes(recorded: Round) -> Iterator[_RoleChange]:
    """Yield each change that the observer saw during the maintenance, such as a restart inside a container."""
    events_by_server: dict[str, list[Event]] = {}
    for event in recorded.events:
        if event.kind == "role":
            events_by_server.setdefault(f"{event.data['component']}/{event.data['instance']}", []).append(event)
    for key, events in events_by_server.items():
        for old, new in pairwise(_first_event_of_each_state(events)):
            if _state(old) == _state(new) or new.at <= recorded.fault_at:
                continue
            role = new.data["role"]
            how = "new role" if role and old.data["role"] not in ("", role) else "was away"
            text = f"{_name(key)} is {role}" if role else f"{_name(key)} does not answer"
            yield _RoleChange(key, how, Entry(_seconds(recorded, new.at), CHANGE, text))


def _state(event: Event) -> tuple[Any, Any]:
    """Return a server's role and identity. With another identity, it is a new server in the same role."""
    return event.data["role"], event.data.get("identity")


def _first_event_of_each_state(events: list[Event]) -> Iterator[Event]:
    """Yield the event with which each state of a server begins. A brief silence is only a late answer, and no state."""
    for (role, _), same_state in groupby(events, key=_state):
        series = list(same_state)
        is_long = series[-1].at - series[0].at > MIN_WINDOW_NS
        if role or is_long or any(event.data.get("down") for event in series):
            yield series[0]


def _shortened(entries: list[Entry]) -> Iterator[Entry]:
    """Yield the entries, with the middle of each long stretch of output replaced by a note."""
    for is_output, same in groupby(entries, key=lambda entry: entry.kind == LINE):
        series = list(same)
        if is_output and (more := len(series) - 2 * AROUND) > 1:
            series[AROUND:-AROUND] = [Entry(series[AROUND].seconds, LINE, f"[{more:,} more lines are in events.log]")]
        yield from series
