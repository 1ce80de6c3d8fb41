"""Judges a run by its promises: combines the checkers' findings on each round into one verdict for each promise.

Every round must keep a promise, and missing data never counts as kept. The results of conformance tests and of the
user's own tests join these verdicts. Once a failure is stored, judging the run again cannot remove it.

A promise is a release gate: a checker with a bound. A round is one injected fault, and an experiment has several. A run
keeps a copy of its *own* promises. The user may *ask* for others with `report --promises`; the failures that these
judge differently are then *overruled*, and stored in a file of their own.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from pathlib import Path
from statistics import median
from typing import NamedTuple

from chaosblink.judgement import attempts, harm, not_timed, unbegun
from chaosblink.judgement import promises as promise_file
from chaosblink.judgement.checkers import checker
from chaosblink.judgement.checkers.facts import names
from chaosblink.judgement.checkers.finding import Finding, Kind
from chaosblink.judgement.checkers.outage import configured_ms
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.judgement.checkers.sent_load import LOCUST_RATE
from chaosblink.judgement.one_round import Allowed, Checked, check_round
from chaosblink.judgement.promises import Promise
from chaosblink.recording import inventory, own_tests
from chaosblink.recording import verdicts as stored_verdicts
from chaosblink.recording.files import (
    ADDED,
    ARRIVALS,
    CONFORMANCE,
    JOURNAL,
    OVERRULED,
    PLAN,
    PROMISES,
    ROUND,
    RUN,
    VERDICTS,
)
from chaosblink.recording.recorded_run import Run, RunExperiment, read_run
from chaosblink.recording.verdicts import (
    FAIL,
    NOT_KEPT,
    NOT_RUN,
    NOT_TIMED,
    SUITES,
    TESTS,
    UNKNOWN,
    WORST_FIRST,
    Harm,
    Judgement,
    Measured,
    Terms,
    Verdict,
)
from chaosblink.system import text_files

TIMING_REPEATS = 2
"""How often a round is repeated at most."""
MACHINE_CARRIES = "machine-carries-the-platform"
"""The id of the verdict on a run that a slow machine has stopped early."""
WHOLE = "evidence-is-complete"
"""The id of the unknown verdict on a run that has lost a file, or a part of one."""


def judge(run: Path, promises: Sequence[Promise] | None = None, recorded: Run | None = None) -> list[Verdict]:
    """Judge every promise in every planned experiment. A missing plan, and lost files, get verdicts of their own.

    Pass `recorded` if `read_run` has already read the folder.
    """
    promised = promise_file.of_run(run) if promises is None else promises
    recorded = recorded or read_run(run)
    unplanned = recorded.problems.get(PLAN)
    verdicts = [_unjudged("", "plan", f"{unplanned}: planned rounds may be missing")] if unplanned else []
    verdicts += _lost_evidence(recorded)
    for experiment in recorded.experiments:
        verdicts += judge_experiment(recorded, experiment, promised)
    of_conformance = _conformance(run)
    of_tests = [_of_test(test, verdicts) for test in own_tests.read(run)]
    verdicts += of_conformance + of_tests
    if why := recorded.plan.get("stopped"):
        sentence = "This machine can carry the platform"
        verdicts.append(Verdict.without_figures("", MACHINE_CARRIES, sentence, NOT_TIMED, str(why)))
    if not verdicts:
        verdicts.append(_unjudged("", "plan", "the run holds no experiment"))
    return verdicts


def _lost_evidence(run: Run) -> list[Verdict]:
    """Return an unknown verdict if the run has lost files, because any of them may have held a failure."""
    lost = [each for each in dict.fromkeys([run.problems.get(RUN), *inventory.lost(run.folder)]) if each]
    if not lost:
        return []
    why = f"{names(lost)}; {inventory.REMEDY}"
    return [Verdict.without_figures("", WHOLE, "The run's folder has all its evidence", UNKNOWN, why)]


def check_whole(run: Path) -> None:
    """Raise FileError if the run has lost any evidence."""
    if lost := inventory.lost(run):
        raise text_files.FileError(f"{run}: {names(lost)}; {inventory.REMEDY}")


def _of_test(test: own_tests.Result, promised: list[Verdict]) -> Verdict:
    """Return the verdict on one of the user's tests. One that only repeats a promise shares that promise's fate."""
    verdict = Verdict.without_figures(test.experiment, test.name, f"{test.name} passes", test.result, test.message)
    verdict = replace(verdict, component=TESTS, seconds=test.seconds)
    if not test.follows_promises:
        return verdict
    of_its_experiment = {each.verdict for each in promised if each.experiment == test.experiment}
    if test.result in of_its_experiment:
        return replace(verdict, measured=Measured(follows_promises=True))
    if UNKNOWN in of_its_experiment:  # a test also fails if its promise lacks evidence
        return replace(verdict, verdict=UNKNOWN, measured=Measured(follows_promises=True))
    return replace(verdict, verdict=NOT_RUN)  # no promise has the test's result any more


def _conformance(run: Path) -> list[Verdict]:
    """Return the conformance suites' verdicts in the run's folder; none if they did not run for it."""
    path = run / CONFORMANCE
    if not path.exists():
        return []
    try:
        verdicts = stored_verdicts.read(path)
    except (ValueError, TypeError) as error:
        return [_unjudged(SUITES, SUITES, f"{CONFORMANCE} cannot be read: {error}")]
    return verdicts or [_unjudged(SUITES, SUITES, f"{CONFORMANCE} holds no verdict")]


def check_rounds(run: Run, experiment: RunExperiment, promises: Sequence[Promise]) -> list[Checked]:
    """Return the findings of each of an experiment's rounds."""
    applicable = _promises_for(run, experiment, promises)
    allowed = _allowed(run, promises)
    return [check_round(each, applicable, allowed) for each in experiment.rounds]


def judge_experiment(
    run: Run, experiment: RunExperiment, promises: Sequence[Promise], checked: Sequence[Checked] = ()
) -> list[Verdict]:
    """Return the verdicts on one experiment that `read_run` has loaded, in the order of the promises.

    An experiment that no promise names is a user's own. It must keep the promises for every experiment, and those for
    users' experiments. A promise is skipped if it needs a file that the run's release did not record,
    or arriving people that the run did not have. Pass `checked` if `check_rounds` has already run.
    """
    applicable = _promises_for(run, experiment, promises)
    if not applicable:
        return [_unjudged(experiment.name, "none", f"promises.yaml holds no promise for {experiment.name}")]
    checked = checked or check_rounds(run, experiment, promises)
    left_out = unbegun.why_not_begun([each.outline for each in checked])
    begun = [each for each in checked if str(each.outline.number) not in left_out]
    people_arrived_at_a_rate = any(each.outline.settings.get(LOCUST_RATE) for each in checked)
    if not people_arrived_at_a_rate:  # Locust's users waited for each answer instead
        applicable = [promise for promise in applicable if ARRIVALS not in checker(promise.checker).NEEDS]
    verdicts = [_verdict(run, experiment, promise, begun) for promise in applicable]
    if left_out:
        why = f"only {len(begun)} of {len(checked)} rounds were run: {next(iter(left_out.values()))}"
        verdicts.append(Verdict.without_figures(experiment.name, unbegun.EVERY_ROUND, unbegun.SENTENCE, UNKNOWN, why))
    return verdicts


def _promises_for(run: Run, experiment: RunExperiment, promises: Sequence[Promise]) -> list[Promise]:
    """Return the promises that apply to an experiment, with the bounds of the run's target."""
    # ADDED lists the files that only later releases record. A promise that needs one is skipped in an older run.
    not_recorded = set(ADDED) - set(run.facts.get("records", ()))
    promises = [promise for promise in promises if not_recorded.isdisjoint(checker(promise.checker).NEEDS)]
    named = {name for promise in promises for name in promise.experiments}
    if experiment.name in named:
        return [promise.on(run.target) for promise in promises if experiment.name in promise.experiments]

    # No promise names the experiment, so it is a user's own. It gets the promises that all named experiments share.
    shared = [promise.on(run.target) for promise in promises if named and named <= set(promise.experiments)]
    if JOURNAL in not_recorded:  # the steady state of a user's experiment is judged from this file
        return shared
    return [*shared, *promise_file.for_own_experiments()]


def _allowed(run: Run, promises: Sequence[Promise]) -> Allowed:
    """Return for each component the longest outage that its settings may allow."""
    bounds = [promise.on(run.target) for promise in promises if checker(promise.checker).kind is Kind.SETTINGS]
    return {promise.component: promise.bound for promise in bounds if promise.bound is not None}


def write_verdicts(run: Path, recorded: Run | None = None) -> list[Verdict]:
    """Judge a run and return the verdicts. Write them to `verdicts.json`, and keep a copy of the promises beside it."""
    if not (run / PROMISES).exists():
        inventory.check(run, PROMISES)
        promise_file.keep(run)
    verdicts = judge(run, recorded=recorded)
    earlier = _earlier_failures(run)
    inventory.extend(run)  # the inventory lists the run's files, so that a lost one is noticed
    if own := promise_file.replaced(run):  # the user has asked for other promises
        by_own = _with_failures(judge(run, own), earlier)
        verdicts, overruled = _beside_own(verdicts, by_own, own)
        stored_verdicts.write(run / OVERRULED, overruled)
    else:
        verdicts = _with_failures(verdicts, earlier)
        (run / OVERRULED).unlink(missing_ok=True)
    stored_verdicts.write(run / VERDICTS, verdicts)
    return verdicts


def _earlier_failures(run: Path) -> list[Verdict]:
    """Return the stored verdicts that say that one of the run's own promises is broken."""
    return stored_verdicts.read_failures(run / (OVERRULED if (run / OVERRULED).exists() else VERDICTS))


def _with_failures(verdicts: list[Verdict], earlier: list[Verdict]) -> list[Verdict]:
    """Return the verdicts with each earlier failure that the recordings no longer show."""
    still_failing = {_key(each) for each in verdicts if each.verdict == "fail"}
    no_longer_shown = {_key(each): each for each in earlier if _key(each) not in still_failing}
    # Such a failure takes the place of the new verdict. If there is no new verdict, it goes to the end.
    updated = [no_longer_shown.pop(_key(each), each) for each in verdicts]
    return [*updated, *no_longer_shown.values()]


def _key(verdict: Verdict) -> tuple[str, str]:
    return verdict.experiment, verdict.promise


def _beside_own(
    by_asked: list[Verdict], by_own: list[Verdict], own: list[Promise]
) -> tuple[list[Verdict], list[Verdict]]:
    """Join the verdicts by the promises that the user asked for with those by the run's own promises.

    Return the verdicts that count, and those that are overruled. Lost data cannot be overruled.
    """
    about_data = {promise.id for promise in own if not_timed.about_data(promise.checker)}
    counting = {_key(each): each for each in by_asked}
    overruled = []
    for verdict in by_own:
        if verdict.verdict not in NOT_KEPT:
            continue
        asked = counting.get(_key(verdict))
        if verdict.verdict == FAIL and verdict.promise in about_data:
            counting[_key(verdict)] = verdict
        elif not asked or (asked.verdict, asked.measured) != (verdict.verdict, verdict.measured):
            overruled.append(verdict)
    return list(counting.values()), overruled


def read_verdicts(run: Path) -> list[Verdict]:
    """Return the stored verdicts, each with the terms of its promise; FileNotFoundError if the run was not judged."""
    verdicts = stored_verdicts.read(run / VERDICTS)
    terms = {each.id: terms_of(each) for each in (*promise_file.for_own_experiments(), *promise_file.of_run(run))}
    return [replace(each, terms=terms.get(each.promise, Terms())) for each in verdicts]


def verdicts_of(run: Path, problems: list[str]) -> list[Verdict]:
    """Return a run's verdicts, and judge it first if necessary. If there are none, `problems` gets the reason."""
    try:
        if not (run / VERDICTS).exists():
            write_verdicts(run)
        return read_verdicts(run)
    except Exception as error:  # the page must show what else the run holds
        problems.append(f"{VERDICTS} cannot be used: {error}")
        return []


def terms_of(promise: Promise) -> Terms:
    """Return what the readers of a verdict need to know about its promise."""
    paths = promise.arguments.get("paths", ())
    stores = str(promise.arguments.get("stores", ""))
    accepted = bool(promise.arguments.get("accepted"))
    return Terms(promise.checker, paths, stores, accepted, bound_key=promise.bound_key or "")


def by_experiment(verdicts: Iterable[Verdict]) -> dict[str, list[Verdict]]:
    """Return each experiment's verdicts on promises. Those on tests and on the run itself are left out."""
    grouped: dict[str, list[Verdict]] = {}
    for verdict in (each for each in verdicts if each.checker):
        grouped.setdefault(verdict.experiment, []).append(verdict)
    return grouped


def keeps(
    verdicts: Sequence[Verdict], promise: str, experiment: str, not_run: Callable[[str], object] | None = None
) -> None:
    """Raise AssertionError with one paragraph unless the promise was kept in the experiment.

    For a verdict `not run` or `not timed`, call `not_run` (say, `pytest.skip`) with the reason; without it, these are
    errors too.
    """
    matching = [each for each in verdicts if each.promise == promise and each.experiment == experiment]
    if not matching:
        raise AssertionError(f"{experiment}: no verdict on the promise {promise}, so it is not kept")
    for verdict in matching:
        if verdict.verdict in ("not run", "not timed") and not_run is not None:
            not_run(verdict.why)
        elif verdict.verdict != "pass":
            raise AssertionError(paragraph(verdict))


def paragraph(verdict: Verdict) -> str:
    """Return a verdict as one paragraph: promise, bound, what was measured, why, evidence, how to repeat it."""
    bound = "no bound" if verdict.bound is None else f"{verdict.bound:g} {verdict.unit}"
    rounds = ", ".join("?" if value is None else f"{value:g}" for value in verdict.measured.rounds) or "nothing"
    sentences = [
        f"{verdict.sentence or verdict.promise}: {verdict.verdict.upper()} in {verdict.experiment}.",
        f"Bound {bound}; measured by round: {rounds} {verdict.unit}.",
        f"{verdict.why}.",
        f"Evidence: {', '.join(verdict.evidence) or 'none'}.",
        f"Repeat it with: {verdict.reproduce or 'no command is recorded'}",
    ]
    return " ".join(sentences)


class _RoundFinding(NamedTuple):
    """A checker's finding, and the round that it is about."""

    round: Round
    finding: Finding


def _verdict(run: Run, experiment: RunExperiment, promise: Promise, checked: Sequence[Checked]) -> Verdict:
    """Combine the findings of all rounds, including retries. The worst finding decides."""
    pairs, not_counted = attempts.counted(checked, promise)
    counted = [_RoundFinding(*pair) for pair in pairs]
    rounds = [each.round for each in counted]
    judgement, deciding = _deciding(counted, promise)
    worst = max(deciding, key=lambda each: each.finding.measured or 0, default=None)

    # A pass quotes only its worst round. Any other verdict quotes every round that led to it.
    quoted = [worst] if worst and judgement == "pass" else deciding
    why = "; ".join(f"round {each.round.number}: {each.finding.why}" for each in quoted)
    why_not_run = experiment.not_run or (worst.finding.why if worst and judgement == "not run" else "")
    facts = [] if why_not_run else [fact.stored(each.round.number) for each in quoted for fact in each.finding.stated]

    configured = _configured(rounds, promise)
    component_under_fault = next((each.component for each in rounds if each.component), "unknown")
    evidence = [each.folder / name for each in rounds for name in (ROUND, *checker(promise.checker).NEEDS)]
    worst_harm = harm.worst([each.harms[promise.id] for each in checked if promise.id in each.harms])
    return Verdict(
        experiment=experiment.name,
        promise=promise.id,
        sentence=promise.sentence,
        component=promise.component.replace("{component}", component_under_fault),
        bound=configured if promise.bound is None else promise.bound,
        configured_bound=configured,
        unit=promise.unit,
        measured=_measured([each.finding for each in counted], worst_harm),
        verdict="not run" if why_not_run else judgement,
        why=why_not_run or why or "the run holds no round of this experiment",
        evidence=[str(file.relative_to(run.folder)) for file in evidence if file.exists()],
        reproduce=run.command(worst.round) if worst else "",
        not_counted=not_counted,
        facts=facts,
        terms=terms_of(promise),
    )


def _deciding(counted: list[_RoundFinding], promise: Promise) -> tuple[Judgement, list[_RoundFinding]]:
    """Return the worst verdict of any round, and the rounds that got it."""
    judgement: Judgement = min((each.finding.verdict for each in counted), key=WORST_FIRST.index, default="unknown")
    deciding = [each for each in counted if each.finding.verdict == judgement]
    if judgement != "pass":
        return judgement, deciding
    if relevant := [each for each in deciding if _hits_its_set(each.round, promise)]:
        return "pass", relevant
    why = f"it is about set {promise.needs_set}, which no round hit: run more rounds, or leave out --seed"
    return "not run", [_RoundFinding(counted[0].round, Finding("not run", None, why))]


def _hits_its_set(recorded: Round, promise: Promise) -> bool:
    """Return false if the fault was confined to another set (shard) than the one that the promise is about."""
    names_a_set = "@" in recorded.settings.get("selector", "")  # the selector of victims has the set after an `@`
    is_confined = names_a_set and recorded.rules.confined_to_its_set  # rounds of older releases lack this rule
    if not promise.needs_set or not is_confined:
        return True
    return recorded.set_number == str(promise.needs_set)


def _measured(findings: list[Finding], worst_harm: Harm | None) -> Measured:
    rounds = [each.measured for each in findings]
    figures = [value for value in rounds if value is not None]
    return Measured(
        rounds=rounds,
        median=round(median(figures), 1) if figures else None,
        max=max(figures, default=None),
        n=len(figures),
        only_late=all(each.only_late for each in findings),
        too_small=any(each.too_small for each in findings),
        harm=worst_harm,
    )


def _configured(rounds: Sequence[Round], promise: Promise) -> float | None:
    """Return the longest outage (ms) that the live settings allow, if the promise is about such an outage."""
    if not checker(promise.checker).has_formula:
        return None
    about_component = [recorded for recorded in rounds if promise.component in ("{component}", recorded.component)]
    return max((ms for recorded in about_component if (ms := configured_ms(recorded)) is not None), default=None)


def _unjudged(experiment: str, promise: str, why: str) -> Verdict:
    """Return an unknown verdict for something that cannot be judged."""
    return Verdict.without_figures(experiment, promise, "The run can be judged", UNKNOWN, why)
