"""Signs a run: checks the release decision against the verdicts, puts it on the page, and signs the folder.

All of that happens in a draft, which is a temporary copy of the folder. The run changes only once the signature exists.

A promise is a bound that the platform must keep, and a round is one repetition of an experiment. To accept a run, the
signer must give a waiver, with a date and a reason, for each promise that was not kept. A failure that `run --known`
has accepted gets one automatically. The decision's scope says what was tested, so that `verify` can require it later.
"""

from __future__ import annotations

import os
import shutil
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path
from textwrap import shorten

from chaosblink.instances import PlatformError
from chaosblink.judgement.checkers.facts import join_names
from chaosblink.judgement.deciding.outcome import RUN_IS_JUDGED_ID, Outcome, decide
from chaosblink.judgement.verdicts import verdicts_of, write_verdicts
from chaosblink.publish.outputs import mirror, render
from chaosblink.recording.files import ROUND, SIGNATURE, STATEMENT, VERDICTS, read_object
from chaosblink.recording.recorded_run import Run, check_folder, read_run
from chaosblink.recording.run_facts import CHART, IMAGES
from chaosblink.recording.snapshot import lowest_rate_in_words
from chaosblink.recording.verdicts import CONFORMANCE_LABEL, FAIL, NOT_RUN, NOT_TIMED, PASS, UNKNOWN, Verdict
from chaosblink.recording.waivers import MAX_TEXT_LENGTH, is_safe_to_print
from chaosblink.report import outcome_words
from chaosblink.report.conditions import pairs, tested
from chaosblink.signoff import signature
from chaosblink.signoff.files import SPECIAL, digest, digests, digests_with_lf, is_litter
from chaosblink.signoff.signature import Decision, SignedScope, Statement
from chaosblink.system import schemas, text_files

_LOAD_IS_SENT = "recording-counts"
"""The promise that is kept only if the stated load was sent."""
_MOST_SKIPPED = 0.1
"""A signature rests on conformance only if at most this share of the tests that apply was not run."""


@dataclass(frozen=True, slots=True)
class Draft:
    """A temporary copy of a run that was judged again."""

    folder: Path
    decision: Decision
    """The signer's decision, with the run's scope and a waiver for each known failure."""
    outcome: Outcome

    @property
    def verdicts(self) -> list[Verdict]:
        """Every verdict that may need a waiver, including those that other promises have overruled."""
        return [*self.outcome.verdicts, *self.outcome.grounds.overruled]


def sign(run: Path, decision: Decision, key: Path) -> Decision:
    """Sign a run and return the decision with its scope; the folder changes only once the signature exists."""
    check_folder(run)
    files = files_to_sign(run, decision)
    with tempfile.TemporaryDirectory(prefix="chaosblink-sign-") as scratch:
        draft = judge_again(run, Path(scratch), decision)
        check_names(draft.decision, draft.verdicts)
        check_waivers(draft.decision, draft.verdicts)
        with _errors_name_original(run, draft.folder):
            render(draft.folder, decision=draft.decision)
        seal(draft.folder, run, files, draft.decision, key)
    return draft.decision


def files_to_sign(folder: Path, decision: Decision) -> dict[str, str]:
    """Return the digests of a folder's files; PlatformError if it cannot be signed."""
    signature.check_unsigned(folder)
    _check_wording(decision)
    if not os.access(folder, os.W_OK):
        raise PlatformError(f"{folder} is not writable: sign a copy of it")
    files = digests(folder)
    if special := [name for name, sha256 in files.items() if sha256 == SPECIAL]:
        raise PlatformError(f"{folder / special[0]} is a {SPECIAL}: remove it, or sign a copy made with `cp -rL`")
    return files


def judge_again(run: Path, scratch: Path, decision: Decision) -> Draft:
    """Judge a copy of the run in `scratch`; PlatformError if that does not give the stored verdicts."""
    draft = mirror(run, scratch)
    with _errors_name_original(run, draft):
        stored = _by_key(verdicts_of(draft, []))
        write_verdicts(draft)
    verdicts = verdicts_of(draft, [])
    judged = _by_key(verdicts)
    if differing := [name for name in stored if judged.get(name) != stored[name]]:
        step = "run `chaosblink report` on it and read the report again"
        raise PlatformError(f"the recordings in {run} do not give its stored verdict on {differing[0]}: {step}")
    outcome = decide(draft, verdicts)
    scope = replace(scope_of(verdicts), warnings=outcome_words.warnings(outcome))
    scope = completed(scope, draft)
    return Draft(draft, replace(_with_known(decision, outcome), scope=scope), outcome)


@contextmanager
def _errors_name_original(run: Path, draft: Path) -> Iterator[None]:
    """Let errors name the original, because the user can repair only that."""
    try:
        yield
    except text_files.FileError as error:
        raise text_files.FileError(str(error).replace(str(draft), str(run))) from None


def seal(draft: Path, folder: Path, files: dict[str, str], decision: Decision, key: Path) -> None:
    """Sign the folder's `files` and those of its draft, and then move the draft's changes into it."""
    written = {file.name: digest(file) for file in draft.iterdir() if file.is_file()}
    signed = {name: sha256 for name, sha256 in (files | written).items() if not is_litter(name, sha256)}
    signature.sign(draft, Statement(decision, signed, digests_with_lf(draft, signed)), key)
    changed = [name for name in written if written[name] != files.get(name)]
    _install(draft, folder, [*changed, STATEMENT, SIGNATURE])


def _with_known(decision: Decision, outcome: Outcome) -> Decision:
    """Add a waiver for each known failure that has not expired by today, unless the signer gave one."""
    added = [
        waiver
        for name, waiver in outcome_words.waivers(outcome).items()
        if decision.accepted and not waiver.expired and not any(own.covers(name) for own in decision.waivers)
    ]
    return replace(decision, waivers=[*decision.waivers, *added])


def scope_of(verdicts: list[Verdict]) -> SignedScope:
    """Return the experiments that a signature can rest on, and the promises without a result."""
    ran = {each.experiment for each in verdicts if each.experiment and each.verdict not in (NOT_RUN, UNKNOWN)}
    conformance = [each.verdict for each in verdicts if each.is_conformance and not each.is_for_other_platforms]
    if conformance.count(NOT_RUN) > _MOST_SKIPPED * len(conformance):
        ran.discard(CONFORMANCE_LABEL)
    load_was_sent = {each.experiment for each in verdicts if each.promise == _LOAD_IS_SENT and each.verdict == PASS}
    return SignedScope(
        experiments=sorted(ran),
        not_run=_keys_by_reason(verdicts, NOT_RUN),
        not_timed=_keys_by_reason(verdicts, NOT_TIMED),
        unproven_loads=sorted(ran - load_was_sent),
    )


def _keys_by_reason(verdicts: list[Verdict], word: str) -> dict[str, list[str]]:
    """Group the `experiment/promise` keys of the verdicts with this word by their reason."""
    keys: dict[str, list[str]] = {}
    for verdict in verdicts:
        if verdict.verdict == word:
            keys.setdefault(verdict.why or "no reason was given", []).append(verdict.key)
    return keys


def completed(scope: SignedScope, folder: Path) -> SignedScope:
    """Return a scope with what was tested, and the rounds and loads that a run's folder has recorded."""
    run = read_run(folder)
    rounds, loads, rates = {}, {}, {}
    for name in (each.name for each in run.experiments if each.name in scope.experiments):
        all_rounds = [read_object(file, problems={}) for file in sorted((folder / name).glob(f"round-*/{ROUND}"))]
        ended = [facts for facts in all_rounds if facts and not facts.get("ended_early")]
        # Retries do not count. Counting distinct start times also leaves out copies of a round's folder.
        starts = {facts.get("monotonic_ns", index) for index, facts in enumerate(ended) if not facts.get("repeats")}
        rounds[name] = len(starts)
        loads[name] = ", then ".join(dict.fromkeys(str(facts["load"]) for facts in ended if facts.get("load")))
        # `offered` has the requests a second. Without it, they are parsed from the words of `load`.
        per_second = [facts.get("offered") or lowest_rate_in_words(str(facts.get("load"))) for facts in ended]
        rates[name] = min(per_second, default=0)
    return replace(
        scope,
        subject=str(run.facts.get("subject") or ""),
        tool=", ".join(str(run.facts[name]) for name in ("chaosblink", "commit") if run.facts.get(name)),
        rounds=rounds,
        loads=loads,
        rates=rates,
        tested=list(filter(None, [tested(run.facts)])),
        chart=dict(pairs(run.facts.get(CHART))),
        images=_images(run),
    )


def upgraded(signed: SignedScope, run: Path) -> SignedScope:
    """Return a signed scope with the fields that earlier releases did not sign, read from its unchanged run."""
    if signed.tool and signed.tested:
        return signed
    recorded = completed(signed, run)
    has_only_names = signed.experiments and not signed.tool  # the first scopes had nothing that `completed` adds
    if has_only_names:
        return recorded
    return replace(signed, tested=signed.tested or recorded.tested)


def _images(run: Run) -> dict[str, list[str]]:
    """Return the digests of each image that ran, in any shard."""
    by_image: dict[str, set[str]] = {}
    for facts in run.facts_with_shards:
        for name, ran in facts.get(IMAGES, {}).items():
            by_image.setdefault(name, set()).update(ran)
    return {name: sorted(ran) for name, ran in by_image.items()}


def _install(draft: Path, run: Path, files: list[str]) -> None:
    """Copy all files before replacing any, so that a full disk leaves the run as it was."""
    with tempfile.TemporaryDirectory(dir=run) as near:
        for copy in [shutil.copyfile(draft / name, Path(near, name)) for name in files]:
            copy.replace(run / copy.name)


def _by_key(verdicts: list[Verdict]) -> dict[str, str]:
    """Return the word of each verdict by its `experiment/promise`."""
    return {verdict.key: verdict.verdict for verdict in verdicts}


def _check_wording(decision: Decision) -> None:
    """Raise PlatformError if the signer's name, note or waivers are unusable, whatever the run's verdicts."""
    if not decision.by.strip():
        raise PlatformError("the signer has no name (the default is the key's comment): give yours with --by")
    if decision.waivers and not decision.accepted:
        raise PlatformError("a rejected run has no waivers: leave out --reject or --waive")
    for waiver in decision.waivers:
        if waiver.expired:
            raise PlatformError(f"the waiver of {waiver.promise} ended on {waiver.until}: give a later date")
        if not waiver.reason.strip():
            raise PlatformError(f"the waiver of {waiver.promise} has no reason: give one")
    for text in (decision.by, decision.note, *(waiver.reason for waiver in decision.waivers)):
        if control := [each for each in text if not is_safe_to_print(each)]:
            raise PlatformError(f"{text[:30]!r} contains {control[0]!a}: use one line without control characters")
        if len(text) > MAX_TEXT_LENGTH:
            raise PlatformError(
                f"{text[:30]!r} does not fit on the page: use one line of at most {MAX_TEXT_LENGTH} characters"
            )


def check_names(decision: Decision, verdicts: list[Verdict]) -> None:
    """Raise PlatformError if a waiver names no promise of the run."""
    words = _by_key(verdicts)
    for waiver in decision.waivers:
        if not any(map(waiver.covers, words)):
            hint = schemas.did_you_mean(waiver.promise, [*words, *(key.partition("/")[2] for key in words)])
            raise PlatformError(f"the run has no promise {waiver.promise}{hint or f'; {VERDICTS} lists them'}")


def check_waivers(decision: Decision, verdicts: list[Verdict]) -> None:
    """Raise PlatformError if the run is accepted although a promise that was not kept has no waiver."""
    if not decision.accepted:
        return
    words = _by_key(verdicts)
    nothing_was_judged = f"/{RUN_IS_JUDGED_ID}" in words or set(words.values()) <= {NOT_RUN, NOT_TIMED}
    if nothing_was_judged:
        raise PlatformError("nothing was judged in this run: sign another one, or use --reject")
    # A user's test that only repeats the failure of a promise needs no waiver of its own.
    repetitions = {verdict.key for verdict in verdicts if verdict.measured.follows_promises}
    not_kept = [key for key, word in words.items() if word in (FAIL, UNKNOWN, NOT_TIMED) and key not in repetitions]
    unwaived = [key for key in not_kept if not any(waiver.covers(key) for waiver in decision.waivers)]
    if not unwaived:
        return
    listed = join_names([key.lstrip("/") for key in unwaived])  # a verdict on the whole run has no experiment
    unknown_reasons = [verdict.why for verdict in verdicts if verdict.key in unwaived and verdict.verdict == UNKNOWN]
    if unknown_reasons and unknown_reasons[0]:
        listed += f" (could not be judged: {shorten(unknown_reasons[0], MAX_TEXT_LENGTH)})"
    elif all(words[key] == NOT_TIMED for key in unwaived):
        listed += " (not timed here, which is INCONCLUSIVE; a quieter machine may time them)"
    raise PlatformError(f"not kept: {listed}; add `--waive PROMISE YYYY-MM-DD REASON` for each, or use --reject")
