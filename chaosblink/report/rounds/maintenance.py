"""Words what happened during a watched maintenance, which is a user's own command in place of a fault.

Its output goes on one timeline with the clients' interruptions, the new leaders and the lost writes.
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import groupby, pairwise
from math import inf
from typing import Any, NamedTuple

from chaosblink.history import MAINTENANCE, OWN_PATH, Event, Operation, store_of
from chaosblink.judgement.checkers.coverage import LOGIN
from chaosblink.judgement.checkers.durability import durability
from chaosblink.judgement.checkers.facts import names, seconds
from chaosblink.judgement.checkers.failures import commonest_errors
from chaosblink.judgement.checkers.leaders import peers
from chaosblink.judgement.checkers.maintenance import OUTPUT, changes, facts, interruptions, measuring
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.judgement.checkers.windows import SHORTEST_NS, joined
from chaosblink.report.wording import class_of, counted

LINE, HARM, CHANGE = "line", "harm", "change"
AROUND = 12
"""Lines of output that the page shows before and after each event; events.log has all of them."""


class Entry(NamedTuple):
    """A row of the timeline: seconds after the start, LINE, HARM or CHANGE, and an interruption's length."""

    seconds: float
    kind: str
    text: str
    lasted_s: float = 0.0


@dataclass(frozen=True, slots=True)
class Watched:
    """A maintenance as the report shows it. Each of `servers` has a name, what happened, and both versions."""

    command: str
    summary: str
    timeline: list[Entry]
    servers: list[list[str]]


def watched(recorded: Round) -> Watched | None:
    """Return what a round's maintenance did; None if the round had a fault instead."""
    if not (maintenance := facts(recorded)) or recorded.t0 is None:
        return None
    leaders, roles = list(_leaders(recorded)), list(_roles(recorded))
    entries = [*_output(recorded), *_interruptions(recorded), *_losses(recorded), *leaders]
    entries = sorted([*entries, *(entry for _, _, entry in roles)], key=lambda entry: entry.seconds)
    before, after = maintenance["before"], maintenance.get("after")
    changed = {key: how for key, how, _ in sorted(roles, key=lambda role: role[1])}  # an outage outweighs a role
    changed |= changes(before, after or before)
    usual = "unchanged" if after else "not known"
    keys = sorted({**before, **(after or {})})
    servers = [
        [key.partition("/")[2], changed.get(key, usual), _runs(before.get(key)), _runs((after or {}).get(key))]
        for key in keys
    ]
    changed_servers = {key: changed[key] for key in keys if key in changed}
    parts = [_changed(changed_servers) if after else "The servers were not compared afterwards."]
    if unseen := [each["why"] for each in recorded.settings.get("unseen", {}).values()]:
        parts = [*(f"{why[0].upper()}{why[1:]}." for why in unseen), *(parts if changed else ())]
    parts += [f"The leader changed {'once' if len(leaders) == 1 else f'{len(leaders)} times'}."] if leaders else []
    return Watched(
        maintenance.get("begins", ""),
        " ".join([*parts, *_longest(entries), *_total(recorded)]),
        [*_shortened(entries)],
        servers,
    )


def _runs(server: dict[str, Any] | None) -> str:
    return "" if server is None else ", ".join(filter(None, map(server.get, ("version", "image")))) or "not told"


def _changed(servers: dict[str, str]) -> str:
    alike: dict[str, list[str]] = {}
    for key, how in servers.items():
        alike.setdefault(how, []).append(key.partition("/")[2])
    parts = [f"{how.capitalize()}: {names(each)}." for how, each in alike.items()]
    return " ".join(parts) or "No server changed: we saw no restart, no new role and no new version."


def _longest(entries: list[Entry]) -> Iterator[str]:
    worst = max(entries, key=lambda entry: entry.lasted_s, default=None)
    if worst and worst.lasted_s:
        lines = [each.text.strip() for each in entries if each.kind == LINE and each.seconds <= worst.seconds]
        step = f', after the line "{lines[-1][:80]}"' if lines else ""
        yield f"The longest interruption began at {worst.seconds:.1f} s{step}."


def _total(recorded: Round) -> Iterator[str]:
    if spans := interruptions(measuring(recorded), recorded.hit_at):
        total_s = sum(end - start for start, end in spans) / 1e9
        yield f"In all, {counted(len(spans), 'interruption')} took {seconds(1000 * total_s)}."


def _seconds(recorded: Round, at: int) -> float:
    return (at - recorded.hit_at) / 1e9


def _output(recorded: Round) -> Iterator[Entry]:
    ended, last = None, 0.0
    for event in recorded.events:
        if event.kind == "mark" and (text := str(event.data.get("text"))).startswith(OUTPUT):
            yield Entry(last := _seconds(recorded, event.at), LINE, text.removeprefix(OUTPUT))
        elif event.kind == MAINTENANCE and "ends" in event.data:
            ended = event
    if ended:
        failure, at = ended.data["ends"], max(last, _seconds(recorded, ended.at))
        yield Entry(at, HARM if failure else CHANGE, f"The maintenance {failure or 'succeeded'}")


def _interruptions(recorded: Round) -> Iterator[Entry]:
    """Yield one entry for each time in which any prober of a store, a path or the logins was without service."""
    for store, same in groupby(measuring(recorded), key=lambda client: store_of(client.path)):
        spans = interruptions(group := list(same), recorded.hit_at)
        bad: list[list[Operation]] = [[] for _ in spans]
        for op in (op for client in group for op in client.operations if op.outcome != "ok"):
            if later := bisect_right(spans, (op.start + 100_000, inf)):  # the spans are rounded to 0.1 ms
                bad[later - 1].append(op)
        for (start, end), failed in zip(spans, bad, strict=True):
            lasted_s = (end - start) / 1e9
            what = counted(len(failed), "login" if store == LOGIN else "request") if failed else "nothing"
            text = f"{store.removeprefix(OWN_PATH)}: interrupted for {seconds(1000 * lasted_s)}; {what} failed"
            yield Entry(_seconds(recorded, start), HARM, text + commonest_errors(failed), lasted_s)


def _losses(recorded: Round) -> Iterator[Entry]:
    written = recorded.written
    for store in dict.fromkeys(read.store for read in recorded.final_reads):
        lost = {one for copy in durability(written, recorded.final_reads, store) for one in copy.lost + copy.lost_plain}
        times = [op.end for op in written if op.id in lost]
        for start, end in joined(((at, at) for at in times), SHORTEST_NS):
            writes = counted(sum(start <= at <= end for at in times), "write")
            text = f"{store.removeprefix(OWN_PATH)}: lost {writes}, acknowledged from now until"
            yield Entry(_seconds(recorded, start), HARM, f"{text} {_seconds(recorded, end):.1f} s")


def _leaders(recorded: Round) -> Iterator[Entry]:
    for store in (each for each in recorded.stores("all") if class_of(each.partition("-")[0]).leading):
        for old, new in pairwise(peers(recorded, store).watched):
            if old.server != new.server and new.since > recorded.hit_at:
                text = f"{store}: {new.server} takes over from {old.server}"
                yield Entry(_seconds(recorded, new.since), CHANGE, text)


def _roles(recorded: Round) -> Iterator[tuple[str, str, Entry]]:
    """Yield each change that the observer saw, such as a restart inside a container. A late answer is no change."""
    answers: dict[str, list[Event]] = {}
    for event in (each for each in recorded.events if each.kind == "role"):
        answers.setdefault(f"{event.data['component']}/{event.data['instance']}", []).append(event)
    for key, events in answers.items():
        was = None
        for now, same in groupby(events, key=lambda event: (event.data["role"], event.data.get("identity"))):
            series, role = list(same), now[0]
            if role or series[-1].at - series[0].at > SHORTEST_NS or any(each.data.get("down") for each in series):
                if was and was != now and series[0].at > recorded.hit_at:
                    how = "new role" if role and was[0] not in ("", role) else "was away"
                    text = f"{key.partition('/')[2]} {f'is {role}' if role else 'does not answer'}"
                    yield key, how, Entry(_seconds(recorded, series[0].at), CHANGE, text)
                was = now


def _shortened(entries: list[Entry]) -> Iterator[Entry]:
    for is_output, same in groupby(entries, key=lambda entry: entry.kind == LINE):
        series = list(same)
        if is_output and (more := len(series) - 2 * AROUND) > 1:
            series[AROUND:-AROUND] = [Entry(series[AROUND].seconds, LINE, f"[{more:,} more lines are in events.log]")]
        yield from series
