"""Decides which failed experiments run again, and which late times do not count."""

from __future__ import annotations

from collections.abc import Collection
from pathlib import Path

from chaosblink.judgement import promises, unbegun
from chaosblink.judgement.checkers import checker, readiness
from chaosblink.judgement.not_timed import about_data
from chaosblink.judgement.verdicts import read_verdicts
from chaosblink.recording.recorded_run import is_strict
from chaosblink.recording.verdicts import TESTS, Measured

AGAIN = "-again"
"""The suffix of the folder for the second run that `--confirm` starts."""


def to_repeat(
    run: Path, slow_machine: bool = False, known: Collection[str] = (), compared: bool = False
) -> tuple[str, ...]:
    """Return the experiments of a judged run that broke a promise and must run again.

    If such a promise compares two experiments, both run again. With `slow_machine`, late times cause no second run.
    Nor do the user's tests, and each `experiment/promise` in `known`.

    The result is empty if the first verdict is final: every promise was kept, data was lost, or the run cannot be
    judged. In a strict run, and in one that is `compared` with a named baseline, a time that is late or not
    timed is final too.
    """
    checkers = _checkers(run)
    judged = [each for each in read_verdicts(run) if each.key not in known]
    timed = [each.verdict for each in judged if _timing(checkers.get(each.promise))]
    if (compared or is_strict(run)) and {"fail", "not timed"} & {*timed}:
        return ()
    left = [
        each
        for each in judged
        if each.verdict in ("fail", "unknown") and each.component != TESTS
        if not (slow_machine and is_late(each.verdict, each.measured, checkers.get(each.promise)))
    ]
    final = [
        verdict
        for verdict in left
        if verdict.promise != unbegun.EVERY_ROUND
        if verdict.promise not in checkers or (verdict.verdict == "fail" and _is_final(checkers[verdict.promise]))
    ]
    crashes = {promise.id: promise.arguments.get("crash") for promise in promises.of_run(run)}
    again = [name for verdict in left for name in (verdict.experiment, crashes.get(verdict.promise)) if name]
    return () if final else tuple(dict.fromkeys(again))


def _is_final(name: str) -> bool:
    """Return whether a failure gets no second run. That run would take a broken rule for an old warning."""
    return about_data(name) or name == readiness.CHECKER


def _timing(name: str | None) -> bool:
    return name is not None and checker(name).TIMING


def _checkers(run: Path) -> dict[str, str]:
    return {promise.id: promise.checker for promise in promises.of_run(run)}


def is_late(verdict: str, measured: Measured, checked_by: str | None) -> bool:
    """Return whether a verdict failed only on time. Every round must have a figure, which shows that it recovered."""
    return verdict == "fail" and measured.is_complete and _timing(checked_by) and measured.only_late


def second(first: Path) -> Path:
    """Return the folder of the run that repeats this one."""
    return first.with_name(f"{first.name}{AGAIN}")
