"""Words how far a run's verdict reaches: what it left out, how much data it had, and which rules it applied.

It also warns of what the run saw besides its promises: data that vanished, and conformance rules that fail. Each round
applies those rules and reads the stores' sizes before and after its fault, which is its `Readiness`.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, field

from chaosblink.history import USER_LOCUSTFILE_PATH, USER_PATH_PREFIX
from chaosblink.judgement.checkers import readiness
from chaosblink.judgement.checkers.facts import join_names
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.recording.readiness import Readiness, Reading, Size
from chaosblink.recording.recorded_run import Run
from chaosblink.recording.rule_results import FAIL, OFF, PASS
from chaosblink.recording.run_facts import SHARDS
from chaosblink.report.wording import component_class, counted

EXPERIMENTS_OFFERED_KEY = "experiments_offered"
"""The key of run.json with the number of experiments from which the run chose."""


@dataclass(frozen=True, slots=True)
class Scope:
    """Sentences on how far a run's verdict reaches."""

    vanished: list[str] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)
    """One for each rule that fails, and was not seen to hold before the faults."""
    limits: list[str] = field(default_factory=list)
    """The experiments that were left out, and whose writes were timed."""
    sizes: list[str] = field(default_factory=list)
    """The amount of data."""
    rules: list[str] = field(default_factory=list)
    """How many rules were applied, and why the others were not."""


def scope_of(run: Run, rounds: Sequence[Round], failed: Collection[str] = ()) -> Scope:
    """Return the scope of a run with these rounds, in the order in which they ran. `failed` rules have a verdict."""
    every = [reading for each in rounds if (reading := each.readiness)]
    vanished = [line for each in rounds for line in _vanished(each)]
    limits = [*_left_out(run), *_helped(run), *_whose_writes(run, rounds)]
    if any(each.deletes_data for each in every):
        limits.append("With --deletes-data, only our own writes were looked for.")
    sizes = [*_sizes(every, SHARDS in run.facts)]
    return Scope(vanished, _warnings(every, failed), limits, sizes, list(_about_rules(every)))


def _vanished(recorded: Round) -> Iterator[str]:
    where = f"round {recorded.number} of {recorded.experiment}"
    for store, clause in readiness.stores_that_lost_most_data(recorded).items():
        if store in readiness.stores_that_lost_most_data(recorded, beyond_turnover=True):
            yield f"Existing data has vanished in {where}: {clause}. If that was on purpose, use --deletes-data."
        else:
            yield f"In {where}, {clause}. Its caches, queues or expiring keys were large enough to explain that."


def _left_out(run: Run) -> Iterator[str]:
    parts = run.facts_with_shards
    offered = max((count for part in parts if isinstance(count := part.get(EXPERIMENTS_OFFERED_KEY), int)), default=0)
    if (left := offered - len(run.experiments)) > 0:
        yield f"This run left out {left} of {offered} experiments."


def _helped(run: Run) -> Iterator[str]:
    """Say which servers did not have to return by themselves."""
    values = run.facts_with_shards[-1].get("values")
    for component, entry in values.items() if isinstance(values, dict) else ():
        if isinstance(entry, dict) and "after_start" in entry:
            did = "unsealed" if "unseal" in str(entry["after_start"]) else "helped"
            title = component_class(component).title or component
            yield f"The suite {did} each restarted server of {title} with `after_start`, so none had to return alone."


def _whose_writes(run: Run, rounds: Sequence[Round]) -> Iterator[str]:
    """Warn on a platform file's servers, whose target is PLACE/NAME, that no application was measured."""
    paths = {path for each in rounds for path in each.settings.get("paths", ())}
    if (
        paths
        and "/" in run.target
        and not any(path.startswith(USER_PATH_PREFIX) or path == USER_LOCUSTFILE_PATH for path in paths)
    ):
        yield "Your application was not tested: add it under `paths`."


def _sizes(every: Sequence[Readiness], is_combined: bool) -> Iterator[str]:
    """Word the stores' sizes. A combined run had several platforms, so it has no before and after."""
    sentences, unknown = [], []
    for component in dict.fromkeys(store.partition("-")[0] for each in every for store in each.before.sizes):
        with_store = [
            each for each in every if any(store.partition("-")[0] == component for store in each.before.sizes)
        ]
        was, now, title = (
            _total(with_store[0].before, component),
            _total(with_store[-1].after, component),
            component_class(component).title or component,
        )
        known = [
            size for each in with_store for reading in (each.before, each.after) if (size := _total(reading, component))
        ]
        if is_combined and known:
            sentences.append(f"{title} had up to {max(known, key=lambda size: size.bytes)}.")
        elif was or now:
            sentences.append(f"{title} had {was or 'an unknown size'} before, and {now or 'an unknown size'} after.")
        else:
            unknown.append(title)
    yield from sentences
    if unknown:
        yield f"The size of {join_names(unknown)} is not known."
    if sentences or unknown:
        yield f"The time to rejoin holds only for {'that much' if sentences else 'the present amount of'} data."


def _total(reading: Reading, component: str) -> Size | None:
    """Return the size of all sets together; None unless each has told its own."""
    sets = [size for store, size in reading.sizes.items() if store.partition("-")[0] == component]
    known = [size for size in sets if size]
    if not known or known != sets:
        return None
    keys = None if known[0].keys is None else sum(size.keys or 0 for size in known)
    return Size(sum(size.bytes for size in known), keys)


def _warnings(every: Sequence[Readiness], failed: Collection[str]) -> list[str]:
    """Word each rule that failed, unless it has a verdict, or a fault of this run is known to have broken it."""
    broken = {*failed, *(rule.rule for each in every for rule in readiness.broken_rules(each))}
    by_rule: dict[str, str] = {}
    for each in every:
        later = {rule.rule: rule for rule in each.after.rules if rule.status == FAIL}
        settled = [rule for rule in later.values() if rule.component not in each.unsettled]
        for rule in (
            rule for rule in (*each.before.rules, *settled) if rule.status == FAIL and rule.rule not in broken
        ):
            now = later.get(rule.rule, rule)
            since = f" Afterwards: {now.why}." if {*rule.present} - {*now.present} else ""
            by_rule.setdefault(rule.rule, f"Warning: {rule.line()} (rule {rule.rule}).{since}")
    return list(by_rule.values())


def _about_rules(every: Sequence[Readiness]) -> Iterator[str]:
    results = [rule for each in every for rule in each.before.rules]
    applied = {rule.rule for rule in results if rule.status in (PASS, FAIL)}
    if applied:
        yield f"Each round began and ended with {counted(len(applied), 'conformance rule')}."
    others: dict[tuple[str, str], list[str]] = {}
    for rule in {rule.rule: rule for rule in results if rule.rule not in applied}.values():
        what = "Turned off" if rule.status == OFF else "Not checked"
        others.setdefault((what, rule.fix or rule.why), []).append(rule.rule)
    yield from (f"{what}: {', '.join(rules)} ({why})." for (what, why), rules in others.items())
