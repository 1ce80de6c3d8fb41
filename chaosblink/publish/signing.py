"""Signs a run: checks the release decision against the verdicts, puts it on the page, and signs the folder.

All of that happens in a draft, which is a temporary copy of the folder. The run changes only once the signature exists.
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
from chaosblink.judgement.checkers.facts import names
from chaosblink.judgement.deciding.outcome import JUDGED, Outcome, decide
from chaosblink.judgement.verdicts import verdicts_of, write_verdicts
from chaosblink.publish.outputs import mirror, render
from chaosblink.recording.files import ROUND, SIGNATURE, STATEMENT, VERDICTS, read_object
from chaosblink.recording.recorded_run import Run, check_folder, read_run
from chaosblink.recording.run_facts import CHART, IMAGES
from chaosblink.recording.snapshot import rate_in
from chaosblink.recording.verdicts import FAIL, NOT_RUN, NOT_TIMED, PASS, SUITES, UNKNOWN, Verdict
from chaosblink.recording.waivers import LONGEST_TEXT, is_text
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
        with _naming(run, draft.folder):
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
    with _naming(run, draft):
        stored = _by_key(verdicts_of(draft, []))
        write_verdicts(draft)
    verdicts = verdicts_of(draft, [])
    judged = _by_key(verdicts)
    if other := [name for name in stored if judged.get(name) != stored[name]]:
        step = "run `chaosblink report` on it and read the report again"
        raise PlatformError(f"the recordings in {run} do not give its stored verdict on {other[0]}: {step}")
    outcome = decide(draft, verdicts)
    scope = completed(replace(scope_of(verdicts), warnings=outcome_words.warnings(outcome)), draft)
    return Draft(draft, replace(_with_known(decision, outcome), scope=scope), outcome)


@contextmanager
def _naming(run: Path, draft: Path) -> Iterator[None]:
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
    _install(draft, folder, [*(name for name in written if written[name] != files.get(name)), STATEMENT, SIGNATURE])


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
    without: dict[str, dict[str, list[str]]] = {NOT_RUN: {}, NOT_TIMED: {}}
    for verdict in verdicts:
        if (reasons := without.get(verdict.verdict)) is not None:
            reasons.setdefault(verdict.why or "no reason was given", []).append(verdict.key)
    ran = {
        verdict.experiment for verdict in verdicts if verdict.experiment and verdict.verdict not in (NOT_RUN, UNKNOWN)
    }
    tests = [verdict.verdict for verdict in verdicts if verdict.is_conformance and not verdict.is_for_other_platforms]
    if tests.count(NOT_RUN) > _MOST_SKIPPED * len(tests):
        ran.discard(SUITES)
    proven = {
        verdict.experiment for verdict in verdicts if verdict.promise == _LOAD_IS_SENT and verdict.verdict == PASS
    }
    return SignedScope(sorted(ran), without[NOT_RUN], without[NOT_TIMED], unproven_loads=sorted(ran - proven))


def completed(scope: SignedScope, folder: Path) -> SignedScope:
    """Return a scope with what was tested, and the rounds and loads that a run's folder has recorded."""
    run, rounds, loads, rates = read_run(folder), {}, {}, {}
    for name in (each.name for each in run.experiments if each.name in scope.experiments):
        every = [read_object(file, {}) for file in sorted((folder / name).glob(f"round-*/{ROUND}"))]
        ended = [facts for facts in every if facts and not facts.get("ended_early")]
        starts = {facts.get("monotonic_ns", place) for place, facts in enumerate(ended) if not facts.get("repeats")}
        rounds[name] = len(starts)  # a copy of a round is not another round
        loads[name] = ", then ".join(dict.fromkeys(str(facts["load"]) for facts in ended if facts.get("load")))
        rates[name] = min((facts.get("offered") or rate_in(str(facts.get("load"))) for facts in ended), default=0)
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
    if signed.experiments and not signed.tool:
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
        if control := [each for each in text if not is_text(each)]:
            raise PlatformError(f"{text[:30]!r} contains {control[0]!a}: use one line without control characters")
        if len(text) > LONGEST_TEXT:
            raise PlatformError(
                f"{text[:30]!r} does not fit on the page: use one line of at most {LONGEST_TEXT} characters"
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
    if f"/{JUDGED}" in words or {*words.values()} <= {NOT_RUN, NOT_TIMED}:
        raise PlatformError("nothing was judged in this run: sign another one, or use --reject")
    repeated = {verdict.key for verdict in verdicts if verdict.measured.follows_promises}
    not_kept = [key for key, word in words.items() if word in (FAIL, UNKNOWN, NOT_TIMED) and key not in repeated]
    if unwaived := [key for key in not_kept if not any(waiver.covers(key) for waiver in decision.waivers)]:
        named = names([key.lstrip("/") for key in unwaived])
        if why := next(
            (verdict.why for verdict in verdicts if verdict.key in unwaived and verdict.verdict == UNKNOWN), ""
        ):
            named += f" (could not be judged: {shorten(why, LONGEST_TEXT)})"
        elif all(words[key] == NOT_TIMED for key in unwaived):
            named += " (not timed here, which is INCONCLUSIVE; a quieter machine may time them)"
        raise PlatformError(f"not kept: {named}; add `--waive PROMISE YYYY-MM-DD REASON` for each, or use --reject")
