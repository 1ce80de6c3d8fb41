"""A run in a minute: the verdict, and for each fault how long users waited, which logins failed and what was lost.

The first page, the end of a run in the terminal, summary.md and summary.json all show this one structure.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from chaosblink.judgement.deciding.outcome import Outcome, decide
from chaosblink.recording import summary_file
from chaosblink.recording.recorded_run import Run
from chaosblink.recording.verdicts import DISPLAY_ORDER, FAIL, NOT_RUN, NOT_TIMED, PASS, Verdict
from chaosblink.report import conditions, outcome_words, stated_load
from chaosblink.report.diagnosis.broken import UnkeptPromise, group_by_reason, is_skipped_test, unkept_promises
from chaosblink.report.json_text import format_time, json_as_text
from chaosblink.report.outcome_words import advice_if_not_timed
from chaosblink.report.overview import coverage, scope
from chaosblink.report.overview.coverage import Coverage
from chaosblink.report.overview.fault_row import FaultRow, broke_data_promise
from chaosblink.report.overview.judged_run import JudgedRun, gather_judged_run
from chaosblink.report.overview.scope import Scope
from chaosblink.report.overview.single_points import SinglePoints, single_points
from chaosblink.report.rates import rates_summary
from chaosblink.report.rounds.figures import ExperimentFigures
from chaosblink.report.wording import counted, experiment_title, promise_sentence
from chaosblink.system import version
from chaosblink.system.subject import abbreviate_commit

_LISTED = 20
"""The most names that are listed for one reason why they were not run."""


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
    faults: list[FaultRow]
    broken: list[UnkeptPromise]
    """Those without a fault: of the conformance suites, or the run's own files."""
    not_run: dict[str, list[str]]
    """What was not run, by reason. Conformance tests that do not apply to this platform are only counted."""
    timed_again: list[str] = field(default_factory=list)
    """Attempts whose place a repeat has taken, and false starts, each with its reason."""
    comparison: str = ""
    """Whether the run is worse than its baseline, in one line; empty without a baseline."""
    changed_figures: list[str] = field(default_factory=list)
    """The worst changes since the baseline, one line each."""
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
    """What to do next if the run is INCONCLUSIVE."""
    single_points: SinglePoints = field(default_factory=SinglePoints)
    load: str = ""
    """The offered load."""
    exit_code: int | None = None
    """None in the summary of an earlier release."""
    notes: list[str] = field(default_factory=list)
    """What an option or the list of known failures lets pass."""
    skipped_tests: dict[str, list[str]] = field(default_factory=dict)
    """The names of the tests that were skipped or did not count, by reason."""
    subject: str = ""
    """The commit or version that was tested; `commit` is that of BlinkChaos."""
    scope: Scope = field(default_factory=Scope)
    tested: str = ""
    """What the verdict is about, if a reader could take it for something else."""
    versions: list[str] = field(default_factory=list)
    people: str = ""
    """How many of the people who came to log in got in."""
    sent: str = ""
    """The load that was really sent."""
    coverage: Coverage = field(default_factory=Coverage)


def summarise(run: Run, verdicts: list[Verdict], experiments: Sequence[ExperimentFigures]) -> Summary:
    """Summarise a judged run; faults that lost data come first, then those with another broken promise."""
    return summary_of(gather_judged_run(run, verdicts, experiments), decide(run.folder, verdicts))


def summary_of(judged: JudgedRun, outcome: Outcome) -> Summary:
    """Summarise a run whose faults and outcome are already worked out."""
    run, verdicts, experiments = judged.run, judged.verdicts, judged.experiments
    left_out, words = run.plan.get("not_run") or {}, [each.verdict for each in verdicts]
    titles = {each.name: each.title for each in experiments}
    every = [one for experiment in experiments for one in experiment.rounds if one.recorded.t0 is not None]
    return Summary(
        verdict=outcome.word,
        sentence=outcome_words.headline_sentence(outcome),
        kept=words.count(PASS),
        promises=len(verdicts) - words.count(NOT_RUN),
        rounds=len(every),
        disturbed=sum(bool(one.disturbed) for one in every),
        duration=conditions.run_duration_text(run),
        target=json_as_text(run.facts.get("target")),
        commit=conditions.chaosblink_commit(run),
        subject=str(run.facts.get("subject") or ""),
        when=format_time(run.facts.get("wall")),
        faults=sorted(
            judged.faults.values(),
            key=lambda fault: (not broke_data_promise(fault), DISPLAY_ORDER.index(fault.verdict)),
        ),
        broken=unkept_promises(verdict for verdict in outcome.verdicts if verdict.experiment not in titles),
        not_run=_not_run([row for row in verdicts if not row.is_for_other_platforms], left_out),
        timed_again=[*_attempts_not_counted(verdicts, titles), *_false_starts(experiments)],
        stand_ins=[real for real, _ in conditions.stand_ins(run)],
        tested=conditions.tested_phrase(run.facts),
        rates=rates_summary(run),
        load=stated_load.describe_load([one.recorded for one in every]),
        people=stated_load.describe_people(one.people for one in every),
        sent=stated_load.describe_sent_load([one.sent for one in every]),
        versions=conditions.store_versions(run),
        coverage=_coverage(judged),
        logins_through=conditions.login_method(run),
        left_behind=conditions.data_left_behind(run),
        about_stand_ins=conditions.platform_phrases(run).get("stand_ins") or {},
        advice=advice_if_not_timed(run, verdicts) if outcome.word == "INCONCLUSIVE" else "",
        exit_code=outcome.code,
        notes=outcome_words.outcome_notes(outcome),
        skipped_tests=_skipped_tests(verdicts),
        scope=scope.scope_of(
            run, [one.recorded for one in every], [row.promise for row in verdicts if row.verdict == FAIL]
        ),
        single_points=single_points(judged.promised, experiments),
    )


def _coverage(judged: JudgedRun) -> Coverage:
    rounds = [(one, judged.faults[each.name].verdict) for each in judged.experiments for one in each.rounds]
    is_maintenance = any(one.maintenance for one, _ in rounds)
    return coverage.coverage_of(
        judged.run, [(one.recorded, word) for one, word in rounds], judged.verdicts, is_maintenance
    )


def headline_facts(summary: Summary) -> list[str]:
    """Return the facts beside the verdict, in the order in which they matter."""
    rounds = f"{counted(summary.rounds, 'round')} in " if summary.rounds else ""
    tested = [f"tested {abbreviate_commit(summary.subject)}"] if summary.subject else []
    ours = "from a package" if summary.commit == version.UNKNOWN_COMMIT else f"commit {summary.commit}"
    if summary.commit and summary.subject.startswith(summary.commit):
        ours = "from the same commit"
    return [f"{rounds}{summary.duration}", f"target {summary.target}", *tested, f"BlinkChaos {ours}"]


def all_reasons(summary: Summary) -> list[tuple[UnkeptPromise, int]]:
    """Return the reasons of the whole run."""
    return group_by_reason([*summary.broken, *(broken for fault in summary.faults for broken in fault.broken)])


def read_summary(run: Path) -> Summary:
    """Read the summary that was written into the run folder."""
    return summary_file.read(run, Summary)


def _skipped_tests(verdicts: list[Verdict]) -> dict[str, list[str]]:
    by_reason: dict[str, list[str]] = {}
    for verdict in filter(is_skipped_test, verdicts):
        why = NOT_TIMED if verdict.verdict == NOT_TIMED else verdict.why or "no reason was given"
        by_reason.setdefault(why, []).append(verdict.promise)
    return by_reason


def _not_run(verdicts: list[Verdict], left_out: Collection[str]) -> dict[str, list[str]]:
    """List what was not run, by reason: experiments that were left out once, otherwise each promise not tested."""
    by_reason: dict[str, list[str]] = {}
    for verdict in verdicts:
        if verdict.verdict == NOT_RUN and not is_skipped_test(verdict):
            name = verdict.experiment
            what = experiment_title(name) if name in left_out else promise_sentence(verdict)
            names = by_reason.setdefault(verdict.why or "no reason was given", [])
            if what not in names:
                names.append(what)
    return {
        why: [*each[:_LISTED], f"and {len(each) - _LISTED} more"] if each[_LISTED:] else each
        for why, each in by_reason.items()
    }


def _attempts_not_counted(verdicts: list[Verdict], titles: Mapping[str, str]) -> list[str]:
    """List each attempt that did not count for a promise, with the fullest of its reasons."""
    reasons: dict[tuple[str, str], str] = {}
    for verdict in verdicts:
        for number, why in verdict.not_counted.items():
            attempt = (verdict.experiment, number)
            reasons[attempt] = max(reasons.get(attempt, ""), str(why), key=len)
    return [f"{titles.get(name, name)}, round {number}: {why}" for (name, number), why in reasons.items()]


def _false_starts(experiments: Sequence[ExperimentFigures]) -> list[str]:
    return [
        f"{experiment.title}, round {one.recorded.number}: it did not reach its fault at first: {one.false_starts[-1]}"
        for experiment in experiments
        for one in experiment.rounds
        if one.false_starts
    ]
