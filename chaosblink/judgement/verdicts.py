"""Judges a run folder by the promises: every round must keep a promise, and missing data never counts as kept."""

from __future__ import annotations

import json
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import asdict, dataclass, field, replace
from pathlib import Path
from statistics import median
from typing import Any

from chaosblink.judgement import attempts, not_timed, unbegun
from chaosblink.judgement import harm as judgement_harm
from chaosblink.judgement import promises as promise_file
from chaosblink.judgement.checkers import checker
from chaosblink.judgement.checkers.facts import names
from chaosblink.judgement.checkers.finding import WORST_FIRST, Finding, Judgement, Kind
from chaosblink.judgement.checkers.outage import configured_ms
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.judgement.checkers.sent_load import LOCUST_RATE
from chaosblink.judgement.one_round import Allowed, Checked, check_round
from chaosblink.judgement.promises import Promise
from chaosblink.recording import inventory, own_tests
from chaosblink.recording.files import ADDED, ARRIVALS, JOURNAL, PLAN, PROMISES, RUN
from chaosblink.recording.inventory import VERDICTS
from chaosblink.recording.recorded_run import Run, RunExperiment, read_run
from chaosblink.system import text_files

Word = Judgement
TIMING_REPEATS = 2
"""How often a round is repeated at most."""
STOPPED, MACHINE_CARRIES = "stopped", "machine-carries-the-platform"
"""The key of plan.json that says why a slow machine stopped the run early, and the id of the matching verdict."""
CONFORMANCE = "conformance.json"
"""The file in a run's folder with the verdicts of the platform's conformance suites."""
OVERRULED = "verdicts-overruled.json"
"""In a run that is judged by other promises: the verdicts on its own that were not kept, and are now different."""
WHOLE = "evidence-is-complete"
"""The id of the unknown verdict on a run that has lost a file, or a part of one."""


@dataclass(frozen=True, slots=True)
class Verdict:
    """The verdict on one promise in one experiment.

    `measured` has `rounds` (None for a round without a figure), `median`, `max` and `n`. `bound` is in `unit`, and
    `configured_bound` is what the live settings allow, in ms. `evidence` lists paths relative to the run's folder, and
    `reproduce` is the command that repeats the worst round.

    `not_counted` gives the reason for each attempt whose place another one has taken. An attempt that broke the
    promise always counts.
    """

    experiment: str
    promise: str
    sentence: str
    component: str
    bound: float | None
    configured_bound: float | None
    unit: str
    measured: dict[str, Any]
    verdict: Word
    why: str
    evidence: list[str]
    reproduce: str
    not_counted: dict[str, str] = field(default_factory=dict)
    seconds: float | None = None
    """How long a conformance test took; None for an experiment's promise, because each round serves all promises."""
    facts: list[dict[str, Any]] = field(default_factory=list)
    """What `why` says, as `Fact.stored` returns it, each with its `round`."""


def judge(run: Path, promises: Sequence[Promise] | None = None, recorded: Run | None = None) -> list[Verdict]:
    """Judge every promise in every planned experiment. A missing plan, and lost files, get verdicts of their own.

    Pass `recorded` if `read_run` has already read the folder.
    """
    known = promise_file.of_run(run) if promises is None else promises
    recorded = recorded or read_run(run)
    unplanned = recorded.problems.get(PLAN)
    verdicts = [_nothing("", "plan", f"{unplanned}: planned rounds may be missing")] if unplanned else []
    verdicts += _lost_evidence(recorded)
    for experiment in recorded.experiments:
        verdicts += judge_experiment(recorded, experiment, known)
    verdicts += [*_conformance(run), *(_of_test(test, verdicts) for test in own_tests.read(run))]
    if why := recorded.plan.get(STOPPED):
        stopped = _nothing("", MACHINE_CARRIES, str(why))
        verdicts.append(replace(stopped, sentence="This machine can carry the platform", verdict="not timed"))
    if not verdicts:
        verdicts.append(_nothing("", "plan", "the run holds no experiment"))
    return verdicts


def _lost_evidence(run: Run) -> list[Verdict]:
    """Return an unknown verdict if the run has lost files, because any of them may have held a failure."""
    lost = [each for each in dict.fromkeys([run.problems.get(RUN), *inventory.lost(run.folder)]) if each]
    if not lost:
        return []
    why = f"{names(lost)}; {inventory.REMEDY}"
    return [replace(_nothing("", WHOLE, why), sentence="The run's folder has all its evidence")]


def _of_test(test: own_tests.Result, promised: list[Verdict]) -> Verdict:
    blank, sentence = _nothing(test.experiment, test.name, test.message), f"{test.name} passes"
    made = replace(blank, sentence=sentence, component=own_tests.TESTS, verdict=test.result, seconds=test.seconds)
    if not test.follows_promises:
        return made
    words = {each.verdict for each in promised if each.experiment == test.experiment}
    for word in (test.result, "unknown"):  # a test also fails if its promise lacks evidence
        if word in words:
            return replace(made, verdict=word, measured=made.measured | {own_tests._FOLLOWS: True})
    return replace(made, verdict="not run")


def _conformance(run: Path) -> list[Verdict]:
    """Return the conformance suites' verdicts in the run's folder; none if they did not run for it."""
    path = run / CONFORMANCE
    if not path.exists():
        return []
    try:
        found = [Verdict(**entry) for entry in json.loads(path.read_text(encoding="utf-8"))]
    except (ValueError, TypeError) as error:
        return [_nothing("conformance", "conformance", f"{CONFORMANCE} cannot be read: {error}")]
    return found or [_nothing("conformance", "conformance", f"{CONFORMANCE} holds no verdict")]


def check_rounds(run: Run, experiment: RunExperiment, promises: Sequence[Promise]) -> list[Checked]:
    """Return the findings of each of an experiment's rounds."""
    mine, allowed = _about(run, experiment, promises), _allowed(run, promises)
    return [check_round(each, mine, allowed) for each in experiment.rounds]


def judge_experiment(
    run: Run, experiment: RunExperiment, promises: Sequence[Promise], checked: Sequence[Checked] = ()
) -> list[Verdict]:
    """Return the verdicts on one experiment that `read_run` has loaded, in the order of the promises.

    An experiment that no promise names is a user's own. It must keep the promises for every experiment, and those for
    users' experiments. A promise is skipped if it needs a file that the run's release did not record,
    or arriving people that the run did not have. Pass `checked` if `check_rounds` has already run.
    """
    mine = _about(run, experiment, promises)
    if not mine:
        return [_nothing(experiment.name, "none", f"promises.yaml holds no promise for {experiment.name}")]
    checked = checked or check_rounds(run, experiment, promises)
    left_out = unbegun.why_not_begun([each.outline for each in checked])
    begun = [each for each in checked if str(each.outline.number) not in left_out]
    if not any(each.outline.settings.get(LOCUST_RATE) for each in checked):  # its users waited for each answer
        mine = [promise for promise in mine if ARRIVALS not in checker(promise.checker).NEEDS]
    judged = [_verdict(run, experiment, promise, begun) for promise in mine]
    if left_out:
        why = f"only {len(begun)} of {len(checked)} rounds were run: {next(iter(left_out.values()))}"
        judged.append(replace(_nothing(experiment.name, unbegun.EVERY_ROUND, why), sentence=unbegun.SENTENCE))
    return judged


def _about(run: Run, experiment: RunExperiment, promises: Sequence[Promise]) -> list[Promise]:
    later = {*ADDED} - {*run.facts.get("records", ())}
    promises = [promise for promise in promises if not later & {*checker(promise.checker).NEEDS}]
    named = {name for promise in promises for name in promise.experiments}
    wanted = {experiment.name} if experiment.name in named else named
    mine = [promise.on(run.target) for promise in promises if wanted and wanted <= set(promise.experiments)]
    return mine if experiment.name in named or JOURNAL in later else [*mine, *promise_file.for_own_experiments()]


def _allowed(run: Run, promises: Sequence[Promise]) -> Allowed:
    bounds = [promise.on(run.target) for promise in promises if checker(promise.checker).kind is Kind.SETTINGS]
    return {promise.component: promise.bound for promise in bounds if promise.bound is not None}


def write_verdicts(run: Path, recorded: Run | None = None) -> list[Verdict]:
    """Judge a run and return the verdicts. Write them to `verdicts.json`, and keep a copy of the promises beside it."""
    if not (run / PROMISES).exists():
        inventory.check(run, PROMISES)
        promise_file.keep(run)
    verdicts, earlier = judge(run, recorded=recorded), _earlier_failures(run)
    inventory.extend(run)
    if own := promise_file.replaced(run):
        verdicts, overruled = _beside_own(verdicts, _with_failures(judge(run, own), earlier), own)
        _write(run / OVERRULED, overruled)
    else:
        verdicts = _with_failures(verdicts, earlier)
        (run / OVERRULED).unlink(missing_ok=True)
    _write(run / VERDICTS, verdicts)
    return verdicts


def _earlier_failures(run: Path) -> list[Verdict]:
    """Return the stored verdicts that say that one of the run's own promises is broken."""
    file = run / (OVERRULED if (run / OVERRULED).exists() else VERDICTS)
    with suppress(TypeError):  # the recordings replace a damaged file
        return [Verdict(**entry) for entry in inventory.stored_verdicts(file) if entry.get("verdict") == "fail"]
    return []


def _with_failures(verdicts: list[Verdict], earlier: list[Verdict]) -> list[Verdict]:
    """Return the verdicts with each earlier failure that the recordings no longer show."""
    failed = {(each.experiment, each.promise) for each in verdicts if each.verdict == "fail"}
    gone = {key: each for each in earlier if (key := (each.experiment, each.promise)) not in failed}
    return [*(gone.pop((each.experiment, each.promise), each) for each in verdicts), *gone.values()]


def _beside_own(asked: list[Verdict], first: list[Verdict], own: list[Promise]) -> tuple[list[Verdict], list[Verdict]]:
    """Return the verdicts that count, and those on the run's own promises that they overrule. Lost data stays."""
    final = {promise.id for promise in own if not_timed.about_data(promise.checker)}
    counting, overruled = {(each.experiment, each.promise): each for each in asked}, []
    for each in (each for each in first if each.verdict not in ("pass", "not run")):
        now = counting.get((each.experiment, each.promise))
        if each.verdict == "fail" and each.promise in final:
            counting[each.experiment, each.promise] = each
        elif not now or (now.verdict, now.measured) != (each.verdict, each.measured):
            overruled.append(each)
    return list(counting.values()), overruled


def _write(file: Path, verdicts: list[Verdict]) -> None:
    text_files.write_text(file, json.dumps([*map(asdict, verdicts)], indent=1, ensure_ascii=False) + "\n")


def read_verdicts(run: Path) -> list[Verdict]:
    """Return the stored verdicts; FileNotFoundError if the run was not judged."""
    return [Verdict(**entry) for entry in json.loads((run / VERDICTS).read_text(encoding="utf-8"))]


def keeps(
    verdicts: Sequence[Verdict], promise: str, experiment: str, not_run: Callable[[str], object] | None = None
) -> None:
    """Raise AssertionError with one paragraph unless the promise was kept in the experiment.

    For a verdict `not run` or `not timed`, call `not_run` (say, `pytest.skip`) with the reason; without it, these are
    errors too.
    """
    found = [each for each in verdicts if each.promise == promise and each.experiment == experiment]
    if not found:
        raise AssertionError(f"{experiment}: no verdict on the promise {promise}, so it is not kept")
    for verdict in found:
        if verdict.verdict in ("not run", "not timed") and not_run is not None:
            not_run(verdict.why)
        elif verdict.verdict != "pass":
            raise AssertionError(paragraph(verdict))


def paragraph(verdict: Verdict) -> str:
    """Return a verdict as one paragraph: promise, bound, what was measured, why, evidence, how to repeat it."""
    bound = "no bound" if verdict.bound is None else f"{verdict.bound:g} {verdict.unit}"
    rounds = ", ".join("?" if value is None else f"{value:g}" for value in verdict.measured["rounds"]) or "nothing"
    sentences = [
        f"{verdict.sentence or verdict.promise}: {verdict.verdict.upper()} in {verdict.experiment}.",
        f"Bound {bound}; measured by round: {rounds} {verdict.unit}.",
        f"{verdict.why}.",
        f"Evidence: {', '.join(verdict.evidence) or 'none'}.",
        f"Repeat it with: {verdict.reproduce or 'no command is recorded'}",
    ]
    return " ".join(sentences)


def _verdict(run: Run, experiment: RunExperiment, promise: Promise, checked: Sequence[Checked]) -> Verdict:
    """Combine the findings of all rounds, including retries. The worst finding decides."""
    judged, not_counted = attempts.counted(checked, promise)
    word: Word = min((finding.verdict for _, finding in judged), key=WORST_FIRST.index, default="unknown")
    deciding = [each for each in judged if each[1].verdict == word]
    if word == "pass" and not (deciding := [each for each in deciding if _hits_its_set(each[0], promise)]):
        why = f"it is about set {promise.needs_set}, which no round hit: run more rounds, or leave out --seed"
        word, deciding = "not run", [(judged[0][0], Finding("not run", None, why))]
    worst = sorted(deciding, key=lambda each: each[1].measured or 0, reverse=True)[:1]
    told = worst if word == "pass" else deciding
    reasons = [f"round {recorded.number}: {finding.why}" for recorded, finding in told]
    not_run = experiment.not_run or (worst[0][1].why if word == "not run" else "")
    configured = _configured([recorded for recorded, _ in judged], promise)
    component = next((recorded.component for recorded, _ in judged if recorded.component), "unknown")
    evidence = [one.folder / name for one, _ in judged for name in ("round.json", *checker(promise.checker).NEEDS)]
    harm = judgement_harm.worst([each.harms[promise.id] for each in checked if promise.id in each.harms])
    return Verdict(
        experiment=experiment.name,
        promise=promise.id,
        sentence=promise.sentence,
        component=promise.component.replace("{component}", component),
        bound=configured if promise.bound is None else promise.bound,
        configured_bound=configured,
        unit=promise.unit,
        measured=_measured([finding for _, finding in judged]) | harm,
        verdict="not run" if not_run else word,
        why=not_run or "; ".join(reasons) or "the run holds no round of this experiment",
        evidence=[str(file.relative_to(run.folder)) for file in evidence if file.exists()],
        reproduce=run.command(worst[0][0]) if worst else "",
        not_counted=not_counted,
        facts=[{"round": one.number} | fact.stored() for one, found in told if not not_run for fact in found.stated],
    )


def _hits_its_set(recorded: Round, promise: Promise) -> bool:
    """Return false if the fault was confined to another set than the one that the promise is about."""
    confined = "@" in recorded.settings.get("selector", "") and recorded.rules.confined_to_its_set
    return not (promise.needs_set and confined) or recorded.set_number == str(promise.needs_set)


def _measured(findings: list[Finding]) -> dict[str, Any]:
    """Return every round's figure, the median, the maximum and the count, and the findings' unusual flags."""
    rounds = [each.measured for each in findings]
    known = [value for value in rounds if value is not None]
    middle = round(median(known), 1) if known else None
    flags = {} if all(each.only_late for each in findings) else {"only_late": False}
    if any(each.too_small for each in findings):
        flags["too_small"] = True
    return {"rounds": rounds, "median": middle, "max": max(known, default=None), "n": len(known), **flags}


def _configured(rounds: Sequence[Round], promise: Promise) -> float | None:
    """Return the largest configured bound, for promises about the outage of the component under fault."""
    if not checker(promise.checker).has_formula:
        return None
    mine = [recorded for recorded in rounds if promise.component in ("{component}", recorded.component)]
    return max((ms for recorded in mine if (ms := configured_ms(recorded)) is not None), default=None)


def _nothing(experiment: str, promise: str, why: str) -> Verdict:
    """Return an unknown verdict for something that cannot be judged."""
    sentence = "The run can be judged"
    return Verdict(experiment, promise, sentence, "", None, None, "", _measured([]), "unknown", why, [], "")
