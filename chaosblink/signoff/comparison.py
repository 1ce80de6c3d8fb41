"""Decides which figures changed between two runs, or why the runs cannot be compared (docs/guides/compare.md)."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from dataclasses import dataclass, field, replace
from math import comb
from statistics import median

from chaosblink.recording.snapshot import Experiment, Figure, Snapshot, other_rates, other_versions
from chaosblink.signoff.rank_test import ALPHA, Ranked, can_tell, holm, rank_test, rounds_needed
from chaosblink.system.redaction import may_be_same

WORSE, BROKEN, BETTER, NEW, NOT_RUN = "worse", "newly broken", "better", "new", "not run"
UNCLEAR, TOO_FEW, SAME = "not comparable", "too few rounds", "no change found"
ORDER = (WORSE, BROKEN, UNCLEAR, BETTER, TOO_FEW, NEW, NOT_RUN, SAME)

LEAST_SHARE, LEAST_MS = 0.1, 250.0
"""A change counts from 10 % of the old median and, for times, from 250 ms: the interval of the stock clients."""
_TAIL_FACTOR, _TAIL_MS, _TAIL_ROUNDS, _TAIL_CHANCE = 2, 1000.0, 3, 0.1
"""A time has a slow tail if at least three rounds took over twice as long as the worst old one, and 1 s more.

The chance that so many of the slowest rounds are all new must also be at most 10 %, so long runs need more of them.
"""
_PLAIN_ROUNDS = 3
"""With this many rounds in each run, a time that has doubled is worse even without the rank test."""
_REJOINS = "redundant"
"""Marks the promises about a server's return. A sound one may wait for a periodic check, which looks like a tail."""
COLLAPSED = 0.5
"""A capacity is worse at this share of the old one. A run measures it once, so a smaller change may be chance."""
LIGHTER = 0.75
"""Below this share of the old load, a run is an easier test, and cannot show that nothing is worse."""
SATURATED = 0.5
"""Times are not compared if other programs used more than this share of the machine in the median round."""
QUEUEING = 2
"""Times grow with this power of the machine's slowness: each piece of work takes longer, and waits longer for a CPU."""
SHAPE = ("enabled", "replicaCount", "replicas", "architecture")
"""Values that decide which servers exist. All others tune the same platform, and their effect is what is compared."""
_UNSET = "not set"
_NO_FIGURE = {"unknown": "it could not be judged", "not timed": "the machine was too busy or too slow to time it"}


@dataclass(frozen=True, slots=True)
class Change:
    """What became of one figure; `p` is corrected for the number of figures, in the direction of the change."""

    key: str
    word: str
    old: Figure | None
    new: Figure | None
    why: str = ""
    ranked: Ranked | None = None
    p: float | None = None

    @property
    def suspect(self) -> bool:
        """Whether every new round is above every old one, with a shift that would count in a longer run."""
        return bool(self.old and self.ranked and self.ranked.delta == 1 and _matters(self.old, self.ranked))


@dataclass(frozen=True, slots=True)
class Comparison:
    """Two runs side by side; `refused` says why none of their figures can be compared."""

    old: Snapshot
    new: Snapshot
    changes: list[Change] = field(default_factory=list)
    refused: str = ""

    def of(self, *words: str) -> list[Change]:
        """Return the changes of these kinds."""
        return [change for change in self.changes if change.word in words]

    @property
    def tested(self) -> int:
        """How many figures went through the rank test."""
        return sum(change.ranked is not None for change in self.changes)

    @property
    def needed(self) -> int:
        """The fewest rounds in each run that can show a change."""
        return rounds_needed(self.tested)

    @property
    def obstacle(self) -> str:
        """Why a regression may have been missed for lack of comparable figures; empty if there is no such reason."""
        return self.refused or next((f"{change.key}: {change.why}" for change in self.of(UNCLEAR)), "")

    @property
    def left_out(self) -> list[str]:
        """The experiments that only the old run has judged."""
        old, new = ({figure.experiment for figure in run.figures.values()} for run in (self.old, self.new))
        return sorted((old - new) & self.old.experiments.keys())

    @property
    def other_rates(self) -> str:
        """Say so if the clients caused another load than in the earlier run."""
        return _rates(self.old, self.new)

    def differences(self) -> list[tuple[str, str, str]]:
        """List name, old and new state of every version, setting and bound that differs; added and removed last."""
        return sorted(self._differences(), key=lambda row: _UNSET in row)

    def _differences(self) -> Iterator[tuple[str, str, str]]:
        old, new = self.old, self.new
        shared = old.live_settings.keys() & new.live_settings.keys()  # a run reads only those of its victims
        old_live, new_live = ({name: run.live_settings[name] for name in shared} for run in (old, new))
        if old.subject != new.subject:
            yield "subject", old.subject or _UNSET, new.subject or _UNSET
        if old.commit != new.commit:
            yield "BlinkChaos commit", old.commit, new.commit
        for name in other_versions(old.versions, new.versions):
            yield f"version of {name}", old.versions.get(name, _UNSET), new.versions.get(name, _UNSET)
        if _other_logins(old, new):
            yield "logins through", old.logins_through, new.logins_through
        for name in other_rates(old.load, new.load):
            yield f"rate: {name}", old.load[name], new.load[name]
        for kind, before, after in (
            ("live setting ", old_live, new_live),
            ("machine: ", old.machine, new.machine),
            ("value ", old.chosen_values, new.chosen_values),
        ):
            for name in sorted(before | after):
                if not (name in before and name in after and may_be_same(before[name], after[name])):
                    yield kind + name, before.get(name, _UNSET), after.get(name, _UNSET)
        for change in self.changes:
            if change.old and change.new and change.old.bound != change.new.bound:
                yield f"bound of {change.key}", _bound(change.old), _bound(change.new)


def _other_logins(old: Snapshot, new: Snapshot) -> bool:
    return bool(old.logins_through and new.logins_through) and old.logins_through != new.logins_through


def _rates(old: Snapshot, new: Snapshot) -> str:
    if not (names := other_rates(old.load, new.load)):
        return ""
    return f"the runs had different rates ({names[0]}: {old.load[names[0]]}, now {new.load[names[0]]})"


def _bound(figure: Figure) -> str:
    return "none" if figure.bound is None else f"{figure.bound:g} {figure.unit}"


def compare(old: Snapshot, new: Snapshot, partial: bool = False) -> Comparison:
    """Compare every figure of a run with that of an earlier run; the most important changes come first.

    A `partial` run may leave out the conformance suites as a whole.
    """
    if why := _refusal(old, new):
        return Comparison(old, new, refused=why)
    pairs = {key: (old.figures.get(key), new.figures.get(key)) for key in new.figures | old.figures}
    tests = {
        key: rank_test(was.known, now.known) for key, (was, now) in pairs.items() if was and now and _vary(was, now)
    }
    greater = holm({key: test.p_greater for key, test in tests.items()})
    less = holm({key: test.p_less for key, test in tests.items()})
    changes = [*_capacity(old, new), *_lighter(old, new), *_lost_rules(old, new)]
    lost = _lost_tests(old, new, partial)
    for key, (was, now) in pairs.items():
        change = lost.get(key) or _by_verdicts(key, was, now)
        if was and now and (test := tests.get(key)):
            p = (greater if test.shift > 0 else less)[key]
            word, factor = _by_ranks(was, now, test, p, len(tests)), 1 + test.shift / max(median(was.known), 1)
            found = ""
            if word in (SAME, TOO_FEW) and _REJOINS not in key:
                if _has_doubled(was, now):
                    word, found = WORSE, "every round was slower than every old one, and the median has doubled"
                elif tail := _slow_tail(was, now):
                    word, factor = WORSE, min(tail) / max(*was.known, 1)
                    found = f"{len(tail)} of {len(now.known)} rounds took over twice as long as the worst old one"
            why = _spoilt(old, new, key, word, factor) if now.unit.startswith("ms") else ""
            word = UNCLEAR if why else word
            if ORDER.index(word) < ORDER.index(change.word):
                change = replace(change, word=word, why=why or found or change.why)
            change = replace(change, ranked=test, p=p)
        elif was and now and change.word == SAME and _is_time(was) and _is_time(now):
            # Equal times prove no more than different ones: a slowdown must have had a chance to show.
            is_shown = can_tell(len(was.known), len(now.known), max(len(tests), 1))
            change = change if is_shown else replace(change, word=TOO_FEW)
        changes.append(change)
    return Comparison(old, new, sorted(changes, key=lambda change: ORDER.index(change.word)))


def rounds_against(baseline: Snapshot, experiments: Collection[str] = ()) -> tuple[int, int | None]:
    """Return the rounds that a good baseline has, and those that a run of these experiments needs against this one.

    A new run makes up for a short baseline with up to twice as many rounds. If that is not enough, it gets None.
    """
    figures = [each for each in baseline.figures.values() if each.verdict not in _NO_FIGURE]
    figures = [each for each in figures if each.experiment in experiments] or figures
    counts = [len(each.known) for each in figures if _is_time(each) or (each.sampled and len({*each.known}) > 1)]
    good = max(rounds_needed(len(counts)), _PLAIN_ROUNDS)
    enough = (
        rounds for rounds in range(good, 2 * good + 1) if can_tell(min(counts, default=good), rounds, len(counts))
    )
    return good, next(enough, None)


def _is_time(figure: Figure) -> bool:
    return figure.sampled and bool(figure.known) and figure.unit.startswith("ms")


def _has_doubled(old: Figure, new: Figure) -> bool:
    """Return whether every new round is slower than every old one, and the median has doubled.

    It must also be 1 s above the worst old round, because short times double by chance.
    """
    if not _is_time(new) or min(len(old.known), len(new.known)) < _PLAIN_ROUNDS:
        return False
    worst = max(old.known)
    return min(new.known) > worst and median(new.known) > max(2 * median(old.known), worst + _TAIL_MS)


def _slow_tail(old: Figure, new: Figure) -> list[float]:
    """Return the new rounds that are far slower than every old one, if they are too many for chance.

    The rank test misses them, because it ignores by how much a round is slower.
    """
    worst = max(old.known)
    slow = [ms for ms in new.known if ms > max(_TAIL_FACTOR * worst, worst + _TAIL_MS)]
    others = [ms for ms in new.known if ms not in slow]
    slow = [ms for ms in slow if ms > _TAIL_FACTOR * median(others or [0])]  # else the old run may just have been lucky
    chance = comb(len(new.known), len(slow)) / comb(len(old.known) + len(new.known), len(slow))
    return slow if new.unit.startswith("ms") and len(slow) >= _TAIL_ROUNDS and chance <= _TAIL_CHANCE else []


def _spoilt(old: Snapshot, new: Snapshot, key: str, word: str, factor: float) -> str:
    """Return why a time that changed by `factor` cannot be compared; empty if it can."""
    if "login" in key.partition("/")[2] and _other_logins(old, new):
        return f"logins went through {old.logins_through}, now through {new.logins_through}"
    if word in (WORSE, BETTER) and (rates := _rates(old, new)):
        return f"{rates}: set `rates` in the values or the platform file"
    conditions = [run.experiments.get(new.figures[key].experiment, Experiment("", {})) for run in (old, new)]
    return _machine(word, factor, *conditions)


def _lost_tests(old: Snapshot, new: Snapshot, partial: bool) -> dict[str, Change]:
    """Return the tests and promises that passed before and did not run now, unless their experiment was left out."""
    ran = {figure.experiment for figure in new.figures.values()}
    is_whole = not partial and not Comparison(old, new).left_out

    def is_due(was: Figure) -> bool:
        if not was.rounds:
            return is_whole or was.experiment in ran
        # Earlier releases had other promises. One about time may need a second experiment, such as a crash.
        return old.rules is not None and was.experiment in ran and (is_whole or was.about_data)

    return {
        key: Change(key, WORSE, was, None, "it passed before, and did not run now")
        for key, was in old.figures.items()
        if was.verdict == "pass" and key not in new.figures and is_due(was)
    }


def _lost_rules(old: Snapshot, new: Snapshot) -> Iterator[Change]:
    """Yield the conformance rules that held before, and no longer do."""
    if old.rules is None or new.rules is None:
        return
    for rule, status in old.rules.items():
        if status == "pass" and new.rules.get(rule) != "pass":
            now = "fails" if new.rules.get(rule) == "fail" else "was not checked"
            was = Figure("", f"The rule {rule}", "", None, status, [], False)
            yield Change(f"rule/{rule}", WORSE, was, None, f"it held before, and {now} now")


def _capacity(old: Snapshot, new: Snapshot) -> Iterator[Change]:
    """Yield a collapse of the capacity. It lowers a load such as `35%`, so no other figure would show it."""
    if not old.capacity or not new.capacity or new.capacity > COLLAPSED * old.capacity:
        return
    sentence = "Requests a second without a fault"
    was, now = (Figure("", sentence, "", None, "pass", [run.capacity], False) for run in (old, new))
    before, after = ([each.pace for each in run.experiments.values() if each.pace] for run in (old, new))
    slower = median(after) / median(before) if before and after else 1
    if new.capacity * slower > COLLAPSED * old.capacity:
        yield Change("capacity", UNCLEAR, was, now, f"it fell, but work took {slower:.2f} times as long in the new run")
    else:
        yield Change("capacity", WORSE, was, now, "the capacity has collapsed")


def _lighter(old: Snapshot, new: Snapshot) -> Iterator[Change]:
    """Yield a clear fall of the load, whether the user, the machine or a slower release has caused it."""
    before, after = old.offered_rate, new.offered_rate
    if before and after is not None and after < LIGHTER * before:
        was, now = (Figure("", "Requests a second", "", None, "pass", [load], False) for load in (before, after))
        why = f"the new run was an easier test, with {after:g} instead of {before:g} requests a second"
        yield Change("load", UNCLEAR, was, now, why)


def _refusal(old: Snapshot, new: Snapshot) -> str:
    if old.target != new.target:
        return f"the targets differ ({old.target}, now {new.target})"
    shape = [name for name in old.values if name.rpartition(".")[2] in SHAPE and name in new.values]
    if other := [name for name in shape if old.values[name] != new.values[name]]:
        first, more = other[0], f", and {len(other) - 1} more" if len(other) > 1 else ""
        return f"the platforms have different servers ({first} was {old.values[first]}, now {new.values[first]}{more})"
    return "" if old.figures.keys() & new.figures.keys() else "the runs have no experiment in common"


def _vary(old: Figure, new: Figure) -> bool:
    """Return whether there is something to test; a constant figure would only weaken the test of the others."""
    measured = all(each.sampled and each.known and each.verdict not in _NO_FIGURE for each in (old, new))
    return measured and old.unit == new.unit and len({*old.known, *new.known}) > 1


def _by_verdicts(key: str, old: Figure | None, new: Figure | None) -> Change:
    """Return what the verdicts alone say: one round breaks a promise, so that needs no statistics."""
    if not new:
        return Change(key, NOT_RUN, old, new)
    if not old and new.about_data and new.verdict == "fail":
        return Change(key, BROKEN, old, new, "a new promise about the data is broken")
    if not old:
        return Change(key, NEW, old, new, "the promise is broken" if new.verdict == "fail" else "")
    if new.verdict == "fail" and old.verdict != "fail":
        return Change(key, BROKEN, old, new, "the promise is now broken")
    for which, figure in (("new", new), ("old", old)):
        if figure.verdict in _NO_FIGURE:
            return Change(key, UNCLEAR, old, new, f"{_why_no_figure(figure)} in the {which} run")
    if old.unit != new.unit:
        return Change(key, UNCLEAR, old, new, f"its unit was {old.unit}")
    if (old.verdict, new.verdict) == ("fail", "pass") and old.bound == new.bound:
        return Change(key, BETTER, old, new, "the promise was broken and is now kept")
    if new.verdict == "fail" and None in new.rounds and None not in old.rounds:
        return Change(key, UNCLEAR, old, new, "a round of the new run has no figure")
    return Change(key, SAME, old, new)


def _why_no_figure(figure: Figure) -> str:
    if figure.verdict == "unknown" and (missing := figure.rounds.count(None)):
        return f"it could not be judged in {missing} of {len(figure.rounds)} rounds"
    return _NO_FIGURE[figure.verdict]


def _matters(old: Figure, test: Ranked) -> bool:
    least = max(LEAST_SHARE * median(old.known), LEAST_MS if old.unit.startswith("ms") else 0)
    return test.shift != 0 and abs(test.shift) >= least


def _by_ranks(old: Figure, new: Figure, test: Ranked, p: float, figures: int) -> str:
    if p <= ALPHA and _matters(old, test):
        return WORSE if test.shift > 0 else BETTER
    return SAME if can_tell(len(old.known), len(new.known), figures) else TOO_FEW


def _machine(word: str, factor: float, old: Experiment, new: Experiment) -> str:
    """Return why the machine spoils the comparison of a time that changed by `factor`; empty if it does not.

    Nothing excuses slower settings. Waiting for a CPU is no excuse here either: a platform
    that needs more CPU than before has regressed.
    """
    if word == WORSE and old.configured_ms and (new.configured_ms or 0) > old.configured_ms:
        return ""
    for which, run in (("new", new), ("old", old)):
        if (run.others or 0) > SATURATED:
            return f"the machine was saturated: other programs used {run.others:.0%} of it in the {which} run"
    if not old.pace or not new.pace:
        return ""
    slower = new.pace / old.pace * (1 - (old.others or 0)) / (1 - (new.others or 0))
    explained = slower**QUEUEING
    if (word == WORSE and explained >= factor) or (word == BETTER and explained <= factor):
        return f"the machine explains the change: work took {slower:.2f} times as long in the new run"
    return ""
