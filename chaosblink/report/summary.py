"""A run in a minute: the verdict, and for each fault how long users waited, which logins failed and what was lost.

The first page, the end of a run in the terminal, summary.md and summary.json all show this one structure.
"""

from __future__ import annotations

import json
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import asdict, dataclass, field, replace
from pathlib import Path

import msgspec

from chaosblink import text_files
from chaosblink.judgement import promises
from chaosblink.judgement.checkers.unaided import ONLY_AFTER_UNDO
from chaosblink.judgement.own_tests import TESTS
from chaosblink.judgement.recorded_run import Run
from chaosblink.report import _clues, _stated_load, _untried, conditions, served, staged
from chaosblink.report.answers import (
    NOT_MEASURED,
    Answer,
    Application,
    _counts_losses,
    applications,
    data,
    logins,
    seconds,
    writes,
)
from chaosblink.report.downtime import Downtime, Judged, downtimes
from chaosblink.report.explanation import Spent, explained
from chaosblink.report.figures import ExperimentFigures, RoundFigures
from chaosblink.report.likely_settings import _named, advice_for, evidence_of
from chaosblink.report.outcome import decide
from chaosblink.report.single_points import CHECKER, SinglePoints, single_points
from chaosblink.report.verdict_view import (
    FAIL,
    NOT_RUN,
    NOT_TIMED,
    ORDER,
    PASS,
    UNKNOWN,
    Row,
    amount,
    counted,
    sentence,
    title,
    word_of,
)
from chaosblink.subject import shortened

FILE = "summary.json"


@dataclass(frozen=True, slots=True)
class Broken:
    """A promise that was not kept, or could not be judged (`verdict` is then `unknown` or `not timed`)."""

    experiment: str
    promise: str
    sentence: str
    verdict: str
    why: str
    reproduce: str
    measured: str = ""
    """The worst round's time, or its share of another time; empty for a count, which the answers show."""
    follows_from: str = ""
    """The reason of another promise, if this one broke only as a consequence."""
    lost_data: bool = False
    """Whether it is a broken promise about data. Those are listed first, and never left out."""


@dataclass(frozen=True, slots=True)
class Fault:
    """One row of the first page: what happened, and what users noticed of it."""

    experiment: str
    title: str
    verdict: str
    kept: int
    promises: int
    rounds: int
    writes: Answer
    logins: Answer
    data: Answer
    broken: list[Broken]
    stages: list[str] = field(default_factory=list)
    """At which stages of the failover the rounds hit."""
    caveat: str = ""
    """Says so if nothing failed over, because the leader only restarted."""
    two_leaders: str = ""
    """The longest time with two leaders at once, as a sentence."""
    claimed: str = ""
    """The same for an old leader that only said that it leads."""
    service: served.Service = field(default_factory=dict)
    """Logins before, during and after the fault."""
    explanation: str = ""
    """Where the seconds of the worst round went; the names of settings are in backticks."""
    spent: list[Spent] = field(default_factory=list)
    """The stages of that sentence."""
    evidence: str = ""
    """What the worst round recorded about the cause, if a promise was not kept."""
    likely_settings: list[str] = field(default_factory=list)
    """A sentence for each setting that this evidence points to."""
    applications: list[Application] = field(default_factory=list)
    clues: list[str] = field(default_factory=list)
    """What the servers answered and logged while an outage was unexplained, or a server was missing."""
    load: str = ""
    """How often our probers wrote to the store, as a sentence."""


@dataclass(frozen=True, slots=True)
class Summary:
    """The whole run; `rounds` are those in which the fault hit, `disturbed` those of them with late clients."""

    verdict: str
    sentence: str
    kept: int
    promises: int
    rounds: int
    disturbed: int
    duration: str
    target: str
    commit: str
    when: str
    faults: list[Fault]
    broken: list[Broken]
    """Those without a fault: of the conformance suites, or the run's own files."""
    not_run: dict[str, list[str]]
    """What was not run, by reason."""
    timed_again: list[str] = field(default_factory=list)
    """Rounds that were in time but had late clients, or had a false start; each was repeated."""
    comparison: str = ""
    """One sentence on what changed since the baseline; empty without one."""
    stand_ins: list[str] = field(default_factory=list)
    """What the run replaced by something else."""
    rates: str = ""
    """The load that the clients caused, and why."""
    logins_through: str = ""
    """Which pages or API the measured logins used."""
    left_behind: list[str] = field(default_factory=list)
    """What the run could not remove from the user's systems."""
    about_stand_ins: dict[str, str] = field(default_factory=dict)
    """For some stand-ins, the sentence that the summary shows instead of the name."""
    advice: str = ""
    """What to do next if the run is INCONCLUSIVE, as one sentence."""
    single_points: SinglePoints = field(default_factory=SinglePoints)
    load: str = ""
    """The offered load, and how many arriving people could not log in."""
    exit_code: int | None = None
    """None in the summary of an earlier release."""
    notes: list[str] = field(default_factory=list)
    """What an option or the list of known failures lets pass."""
    skipped_tests: dict[str, list[str]] = field(default_factory=dict)
    """The names of the tests that were skipped or did not count, by reason."""
    subject: str = ""
    """The commit or version that was tested; `commit` is that of BlinkChaos."""


def reasons(broken: Iterable[Broken]) -> list[tuple[Broken, int]]:
    """Return one broken promise for each reason, and how many more have the same one. Lost data comes first."""
    alike: dict[tuple[str, str, str], list[Broken]] = {}
    for one in sorted(broken, key=_urgency):
        alike.setdefault((one.experiment, one.verdict, one.follows_from or one.why), []).append(one)
    return [(first, len(more)) for first, *more in alike.values()]


def _urgency(broken: Broken) -> tuple[bool, int]:
    return not broken.lost_data, ORDER.index(broken.verdict)


def _first_reasons(broken: Iterable[Broken], most: int) -> list[tuple[Broken, int]]:
    """Return the `most` urgent reasons, and every further one that is about lost data."""
    return [each for position, each in enumerate(reasons(broken)) if position < most or each[0].lost_data]


def _lost_data(fault: Fault) -> bool:
    return any(each.lost_data for each in fault.broken)


def _questions(faults: Sequence[Fault]) -> list[str]:
    """Return which of `writes`, `logins` and `data` get a column: those that were measured or promised."""
    own = [each for fault in faults for each in fault.applications]
    answers = {
        "writes": [fault.writes for fault in faults] + [each.service for each in own],
        "logins": [fault.logins for fault in faults],
        "data": [fault.data for fault in faults] + [each.data for each in own],
    }
    empty = (NOT_MEASURED, NOT_RUN)
    return [name for name, found in answers.items() if any((each.measured, each.verdict) != empty for each in found)]


def summarise(run: Run, verdicts: list[Row], experiments: Sequence[ExperimentFigures]) -> Summary:
    """Summarise a judged run; faults that lost data come first, then those with another broken promise."""
    left_out = run.plan.get("not_run") or {}
    judged, words = decide(run.folder, verdicts), [*map(word_of, verdicts)]
    promised = with_promises(run, verdicts)
    faults = [_fault(run, experiment, verdicts, promised.get(experiment.name, [])) for experiment in experiments]
    titles = {fault.experiment: fault.title for fault in faults}
    every = [one for experiment in experiments for one in experiment.rounds if one.recorded.t0 is not None]
    return Summary(
        verdict=judged.word,
        sentence=judged.sentence,
        kept=words.count(PASS),
        promises=len(verdicts) - words.count(NOT_RUN),
        rounds=len(every),
        disturbed=sum(bool(one.disturbed) for one in every),
        duration=conditions.duration(run),
        target=conditions.text(run.facts.get("target")),
        commit=conditions.text(run.facts.get("commit"))[:40],
        subject=str(run.facts.get("subject") or ""),
        when=conditions.moment(run.facts.get("wall")),
        faults=sorted(faults, key=lambda fault: (not _lost_data(fault), ORDER.index(fault.verdict))),
        broken=_broken(verdict for verdict in judged.rows if verdict.get("experiment") not in titles),
        not_run=_not_run(verdicts, left_out),
        timed_again=[*_timed_again(verdicts, titles), *_started_again(experiments)],
        stand_ins=[real for real, _ in conditions.stand_ins(run)],
        rates=conditions.rates(run),
        load=_stated_load.of_run([(one.recorded, one.people) for one in every]),
        logins_through=conditions.logins_through(run),
        left_behind=conditions.left_behind(run),
        about_stand_ins=conditions.words(run).get("stand_ins") or {},
        advice=conditions.advice(run, verdicts) if judged.word == "INCONCLUSIVE" else "",
        exit_code=judged.code,
        notes=judged.notes,
        skipped_tests=_skipped_tests(verdicts),
        single_points=single_points(promised, experiments),
    )


def with_promises(run: Run, verdicts: list[Row]) -> dict[str, list[Judged]]:
    """Return each experiment's verdicts together with their promises."""
    known = {promise.id: promise for promise in (*promises.for_own_experiments(), *promises.of_run(run.folder))}
    found: dict[str, list[Judged]] = {}
    for verdict in verdicts:
        if verdict.get("promise") in known:
            found.setdefault(str(verdict.get("experiment")), []).append((verdict, known[verdict["promise"]]))
    return found


def headline(summary: Summary) -> list[str]:
    """Return the facts beside the verdict, in the order in which they matter."""
    rounds = f"{counted(summary.rounds, 'round')} in " if summary.rounds else ""
    tested = [f"tested {shortened(summary.subject)}"] if summary.subject else []
    return [f"{rounds}{summary.duration}", f"target {summary.target}", *tested, f"BlinkChaos commit {summary.commit}"]


def write(summary: Summary, run: Path) -> None:
    """Write summary.json into the run folder."""
    text_files.write_text(run / FILE, json.dumps(asdict(summary), indent=1, ensure_ascii=False) + "\n")


def all_reasons(summary: Summary) -> list[tuple[Broken, int]]:
    """Return the reasons of the whole run."""
    return reasons([*summary.broken, *(broken for fault in summary.faults for broken in fault.broken)])


def alike(more: int) -> str:
    """Return what follows a promise whose reason others share."""
    return f" (and {more} more for the same reason)" if more else ""


def read(run: Path) -> Summary:
    """Read the summary that was written into the run folder."""
    return msgspec.convert(text_files.read_json(run / FILE), Summary)


def _fault(run: Run, experiment: ExperimentFigures, verdicts: list[Row], promised: list[Judged]) -> Fault:
    mine = [verdict for verdict in verdicts if verdict.get("experiment") == experiment.name]
    words = [word_of(verdict) for verdict in mine]
    hit = [one for one in experiment.rounds if one.recorded.t0 is not None]
    downtime = downtimes(promised, experiment.rounds)[0]
    explanation, spent = explained(downtime)
    about_data = [promise.id for _, promise in promised if _counts_losses(promise.checker)]
    clues = _clues.of_outage(downtime.worst.round, spent) if downtime.worst else []
    return Fault(
        experiment=experiment.name,
        title=experiment.title,
        verdict=min(words, key=ORDER.index, default=UNKNOWN),
        kept=words.count(PASS),
        promises=len(words) - words.count(NOT_RUN),
        rounds=len(hit),
        writes=writes(promised, experiment.rounds),
        logins=logins(promised, experiment.rounds),
        data=data(promised, experiment.rounds),
        broken=_with_one_cause(_broken(mine, about_data), promised),
        stages=staged.sentences([one.hits for one in hit]),
        caveat=next((one.maintenance.summary for one in hit if one.maintenance), "") or _restarts(hit, downtime),
        two_leaders=_overlaps(hit, "Two leaders at once", only_claimed=False),
        claimed=_overlaps(hit, "The old leader still claimed to lead", only_claimed=True),
        service=served.over_rounds([one.served for one in hit]),
        explanation=explanation,
        spent=spent,
        evidence=evidence_of(promised, hit),
        likely_settings=[
            *advice_for(run.facts.get("settings"), promised, hit),
            *_untried.about_lag(
                run.facts.get("settings"),
                hit,
                {str(row.get("experiment")) for row in verdicts if word_of(row) != NOT_RUN},
            ),
            *_untried.about_blip(hit),
        ],
        applications=applications(promised, experiment.rounds),
        clues=clues + _about_missing_server(promised, hit),
        load=_stated_load.of_store([one.recorded for one in hit]),
    )


def _about_missing_server(promised: list[Judged], rounds: Sequence[RoundFigures]) -> list[str]:
    """Quote the logs of the first round whose servers were not all back in time."""
    late = [row for row, promise in promised if promise.checker == "redundancy" and word_of(row) in (FAIL, UNKNOWN)]
    return _clues.of_missing_server(_named(late[0], rounds)[0].recorded) if late and rounds else []


def _with_one_cause(broken: list[Broken], promised: list[Judged]) -> list[Broken]:
    """Show a single point of failure once, together with the times that are late because we kept it away."""
    checkers = {promise.id: promise.checker for _, promise in promised}
    cause = next((one for one in broken if checkers.get(one.promise) == CHECKER and one.verdict == FAIL), None)
    if cause is None:
        return broken
    others = (one for one in broken if one is not cause)
    return [cause, *(replace(one, follows_from=cause.why) if ONLY_AFTER_UNDO in one.why else one for one in others)]


def _overlaps(rounds: Sequence[RoundFigures], what: str, only_claimed: bool) -> str:
    """Say in how many rounds two servers led at once, and describe the longest such time."""
    found = [[each for each in one.overlaps if each.only_claimed == only_claimed] for one in rounds]
    longest = max((each for mine in found for each in mine), key=lambda each: each.ms, default=None)
    if longest is None:
        return ""
    which = ". The longest time:" if sum(map(len, found)) > 1 else ":"
    return f"{what} {staged.in_rounds(sum(map(bool, found)), len(rounds))}{which} {longest}."


def _restarts(rounds: Sequence[RoundFigures], downtime: Downtime) -> str:
    """Say in how many rounds the leader only restarted and, if others failed over, how long each kind took."""
    restarted = sum(one.only_restarted for one in rounds)
    if not restarted:
        return ""
    said = f"Nothing failed over {staged.in_rounds(restarted, len(rounds))}: the leader only restarted."
    times = [[each.ms for each in downtime.rounds if each.round.only_restarted is kind] for kind in (True, False)]
    if not all(times):
        return said
    return f"{said} A restart took up to {seconds(max(times[0]))}, the other rounds up to {seconds(max(times[1]))}."


def _measured(verdict: Row) -> str:
    worst, unit = (verdict.get("measured") or {}).get("max"), str(verdict.get("unit") or "")
    if not isinstance(worst, int | float) or not worst or word_of(verdict) == UNKNOWN:
        return ""
    if unit.startswith("ms"):
        return seconds(worst) + unit.removeprefix("ms")
    return amount(worst, unit) if unit.startswith("%") else ""


def _broken(verdicts: Iterable[Row], about_data: Collection[str] = ()) -> list[Broken]:
    found = [
        Broken(
            experiment=str(verdict.get("experiment") or ""),
            promise=str(verdict.get("promise") or ""),
            sentence=sentence(verdict),
            verdict=word_of(verdict),
            why=str(verdict.get("why") or "no reason was given"),
            reproduce=str(verdict.get("reproduce") or ""),
            measured=_measured(verdict),
            lost_data=word_of(verdict) == FAIL and verdict.get("promise") in about_data,
        )
        for verdict in verdicts
        if word_of(verdict) in (FAIL, UNKNOWN, NOT_TIMED) and not _is_skipped_test(verdict)
    ]
    return sorted(found, key=_urgency)


def _is_skipped_test(verdict: Row) -> bool:
    return verdict.get("component") == TESTS and word_of(verdict) in (NOT_RUN, NOT_TIMED)


def _skipped_tests(verdicts: list[Row]) -> dict[str, list[str]]:
    found: dict[str, list[str]] = {}
    for verdict in filter(_is_skipped_test, verdicts):
        why = NOT_TIMED if word_of(verdict) == NOT_TIMED else str(verdict.get("why") or "no reason was given")
        found.setdefault(why, []).append(str(verdict.get("promise")))
    return found


def _not_run(verdicts: list[Row], left_out: Collection[str]) -> dict[str, list[str]]:
    """List what was not run, by reason: experiments that were left out once, otherwise each promise not tested."""
    found: dict[str, list[str]] = {}
    for verdict in verdicts:
        if word_of(verdict) == NOT_RUN and not _is_skipped_test(verdict):
            name = str(verdict.get("experiment") or "")
            what = title(name) if name in left_out else sentence(verdict)
            names = found.setdefault(str(verdict.get("why") or "no reason was given"), [])
            if what not in names:
                names.append(what)
    return found


def _timed_again(verdicts: list[Row], titles: Mapping[str, str]) -> list[str]:
    """List each round whose good time did not count, with its first reason; the promise's row has all the reasons."""
    found: dict[tuple[str, str], str] = {}
    for verdict in verdicts:
        for number, why in (verdict.get("not_counted") or {}).items():
            found.setdefault((str(verdict.get("experiment")), number), str(why).partition("; ")[0])
    return [f"{titles.get(name, name)}, round {number}: {why}" for (name, number), why in found.items()]


def _started_again(experiments: Sequence[ExperimentFigures]) -> list[str]:
    return [
        f"{experiment.title}, round {one.recorded.number}: it did not reach its fault at first"
        for experiment in experiments
        for one in experiment.rounds
        if one.false_starts
    ]
