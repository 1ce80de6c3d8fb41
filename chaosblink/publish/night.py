"""Signs a whole night: the reports of its parts, the rules that those parts did not meet, and its page."""

from __future__ import annotations

import fcntl
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import asdict, dataclass, field, replace
from pathlib import Path

import msgspec

from chaosblink.instances import PlatformError
from chaosblink.publish import signing
from chaosblink.publish.outputs import mirror
from chaosblink.recording import snapshot
from chaosblink.recording.recorded_run import check_folder
from chaosblink.recording.verdicts import FAIL, PASS, Verdict
from chaosblink.report.page import rendered
from chaosblink.signoff.files import digest
from chaosblink.signoff.signature import Decision, Scope
from chaosblink.system import text_files

_PAGE, _PLACE = "index.html", "<!-- decision -->"
_EVIDENCE = ("*/ended.json", "*/*/verdicts.json", "report/verdicts.json")


@dataclass(frozen=True, slots=True)
class _Part:
    word: str
    links: dict[str, str]
    unmet: dict[str, str] = field(default_factory=dict)
    evidence: dict[str, str] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class _Answer:
    question: str
    answer: str
    parts: dict[str, _Part]
    whole_group: str = ""
    tested: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class _Summary:
    """What a signature needs of a night's summary.json."""

    result: str
    about: str
    answers: list[_Answer]


def evidence_of(part: Path) -> dict[str, str]:
    """Return the digests of the files from which a part's result was made."""
    files = (file for pattern in _EVIDENCE for file in sorted(part.glob(pattern)))
    return {file.relative_to(part).as_posix(): digest(file) for file in files}


def sign(night: Path, decision: Decision, key: Path) -> Decision:
    """Sign a night and return the decision with its scope; the folder changes only once the signature exists."""
    with _at_rest(night), tempfile.TemporaryDirectory(prefix="chaosblink-sign-") as scratch:
        files = signing.files_to_sign(night, decision)
        if _PAGE not in files or _PLACE not in (page := text_files.read_text(night / _PAGE)):
            raise PlatformError(f"{night} has no page that can be signed: write it with the night's --page-only")
        decision = _decided(night, snapshot.read(night / "summary.json", _Summary), decision)
        draft = mirror(night, Path(scratch))
        text_files.write_text(draft / _PAGE, page.replace(_PLACE, rendered("decision.html.j2", decision=decision)))
        signing.seal(draft, night, files, decision, key)
    return decision


@contextmanager
def _at_rest(night: Path) -> Iterator[None]:
    """Hold the lock of the nights' folder, so that no night writes meanwhile."""
    with ExitStack() as stack:
        if (lock := night.resolve().with_name(".lock")).exists():
            try:
                fcntl.flock(stack.enter_context(lock.open()), fcntl.LOCK_SH | fcntl.LOCK_NB)
            except BlockingIOError:
                raise PlatformError(f"a night is running in {lock.parent}: wait for it, or sign a copy") from None
        yield


def _decided(night: Path, summary: _Summary, decision: Decision) -> Decision:
    """Check the decision against each part by itself, because a known failure has another figure in each."""
    judged = [_judged(night, name, part, decision) for each in summary.answers for name, part in each.parts.items()]
    signing.check_names(decision, [row for _, rows in judged for row in rows])
    for own, rows in judged:
        signing.check_waivers(own, rows)
    scope = _joined([own.scope for own, _ in judged if own.scope])
    groups = [each.whole_group for each in summary.answers if each.whole_group]
    tested = [line for each in summary.answers for line in each.tested]  # these name their parts
    scope = replace(scope, experiments=[*scope.experiments, *groups], tested=tested or scope.tested)
    answers = [f"{each.question} {each.answer}" for each in summary.answers if each.parts]
    return replace(
        decision,
        waivers=list(dict.fromkeys(waiver for own, _ in judged for waiver in own.waivers)),
        scope=replace(scope, warnings=[*scope.warnings, f"The night is {summary.result}: {summary.about}", *answers]),
    )


def _judged(night: Path, name: str, part: _Part, decision: Decision) -> tuple[Decision, list[Verdict]]:
    """Return the decision on one part, and the rows that may need a waiver."""
    if part.evidence and part.evidence != evidence_of(night / name):
        raise PlatformError(f"{night / name} has changed since it was judged: judge it with the night's --page-only")
    rows: list[Verdict] = []
    unmet, explained = part.unmet, part.word == "PASSED"
    if "report" in part.links:
        check_folder(night / name / "report")
        with tempfile.TemporaryDirectory(prefix="chaosblink-sign-") as scratch:
            _, decision, outcome = signing.judge_again(night / name / "report", Path(scratch), decision)
        rows, explained = [*outcome.verdicts, *outcome.grounds.overruled], explained or bool(outcome.failing)
    if not unmet and not explained:  # release 0.5.0 stored no rules
        unmet = {"steps-pass": part.word}
    own = [Verdict.without_figures(name, rule, "", FAIL, why) for rule, why in unmet.items()]
    return decision, [*rows, *own] or [Verdict.without_figures(name, "steps-pass", "", PASS, "")]


def _joined(scopes: list[Scope]) -> Scope:
    """Return one scope. An experiment that is in several parts keeps the rounds and load of its longest."""
    joined = asdict(Scope([], {}, {}))
    for scope in sorted(scopes, key=lambda each: max(each.rounds.values(), default=0), reverse=True):
        for name, value in asdict(scope).items():
            if isinstance(value, str):
                joined[name] = value if joined[name] in ("", value) else f"{joined[name]} and {value}"
            elif isinstance(value, list):
                joined[name] = list(dict.fromkeys([*joined[name], *value]))
            else:
                for key, inner in value.items():
                    was = joined[name].get(key)
                    joined[name][key] = inner if was is None else was + inner if isinstance(was, list) else was
    return msgspec.convert(joined, Scope)
