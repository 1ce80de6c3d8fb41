"""What an experiment measured, for a test's assertions. The figures are those of the report."""

from __future__ import annotations

from collections import defaultdict
from dataclasses import asdict
from functools import cached_property
from pathlib import Path
from typing import NamedTuple, NoReturn

import pytest

from chaosblink.judgement import reruns
from chaosblink.judgement.checkers.coverage import LOGIN, too_thin
from chaosblink.judgement.checkers.durability import LOSSES, durability, unread
from chaosblink.judgement.checkers.failover import leadership
from chaosblink.judgement.checkers.leaders import peers
from chaosblink.judgement.checkers.logins import logins
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.judgement.recorded_run import read_run
from chaosblink.judgement.verdicts import Verdict, paragraph, read_verdicts
from chaosblink.report.downtime import Downtime, Judged, downtimes
from chaosblink.report.explanation import explained
from chaosblink.report.figures import figures
from chaosblink.report.summary import with_promises
from chaosblink.report.verdict_view import FAIL, NOT_RUN, NOT_TIMED, ORDER, PASS, UNKNOWN
from chaosblink.schemas import did_you_mean

__tracebackhide__ = True


class Leaders(NamedTuple):
    """The servers that led before a fault and at the end of its round."""

    before: str
    after: str


class Result:
    """The rounds of one call of `chaos`.

    Reading a figure that was not measured fails the test, because any placeholder would satisfy some assertion.
    Reading one that depends on time skips the test if the machine was too slow to judge it.
    """

    def __init__(self, folder: Path, report: Path, verdicts: list[Verdict] | None = None) -> None:
        """`verdicts` select an experiment of a run that has no report yet."""
        self._verdicts = read_verdicts(folder) if verdicts is None else verdicts
        self._run = read_run(folder, only=verdicts[0].experiment if verdicts else None)
        self._experiments = [each.name for each in self._run.experiments]
        self._options = self._run.facts.get("options") or {}
        self._fails_untimed = self._options.get("strict") and verdicts is None
        """Inside `chaosblink run`, such a test skips, and the run's outcome applies `--strict`."""
        self.report = report
        """The session's page, which is written when the session ends."""

    @property
    def verdicts(self) -> dict[str, Verdict]:
        """The verdict on each promise, by its id."""
        worst_last = sorted(self._verdicts, key=lambda each: -ORDER.index(each.verdict))
        return {each.promise: each for each in worst_last}

    def keeps(self, promise: str) -> None:
        """Fail the test unless a promise was kept in every round."""
        verdict = self._verdict(promise)
        if verdict.verdict == NOT_TIMED or promise in self._ignored:
            self._not_timed(verdict.why)
        if verdict.verdict == NOT_RUN:
            pytest.skip(verdict.why)
        if verdict.verdict != PASS:
            raise AssertionError(paragraph(verdict))

    def promised_s(self, promise: str) -> float:
        """Return the seconds that a promise allows in this place."""
        verdict = self._verdict(promise)
        if verdict.bound is None or not verdict.unit.startswith("ms"):
            raise AssertionError(f"{promise} limits no time: use keeps({promise!r})")
        return verdict.bound / 1000

    @property
    def outage_s(self) -> float:
        """The time without writes in the worst round."""
        worst = self._timed().worst
        assert worst
        return worst.ms / 1000

    @property
    def stages(self) -> dict[str, float]:
        """The seconds of that outage by stage, in order."""
        sentence, stages = explained(self._timed())
        if sentence and not stages:
            _not_measured("stages", sentence)
        seconds: dict[str, float] = defaultdict(float)
        for each in stages:
            seconds[each.stage] += each.ms / 1000
        return dict(seconds)

    @property
    def lost_writes(self) -> list[str]:
        """The ids of acknowledged writes that a server lacks. Unconfirmed ones count only if they are promised."""
        lost: list[str] = []
        gaps = self._reasons(UNKNOWN, *LOSSES)
        for each in self._rounds:
            stores = sorted({*each.stores("all"), *(read.store for read in each.final_reads)})
            written = each.written
            copies = [copy for store in stores for copy in durability(written, each.final_reads, store)]
            lost += dict.fromkeys(write for copy in copies for write in copy.lost)
            gaps += [gap for store in each.stores("all") for gap in unread(each, store, {})]
            gaps += [] if copies else ["no store was read"]
        if gaps and not lost:
            _not_measured("lost_writes", gaps[0])
        return lost

    @property
    def failed_logins(self) -> int:
        """The logins and Locust requests of all rounds that failed, without those in flight when the fault hit."""
        failed = 0
        for each in self._rounds:
            if not each.on(LOGIN):
                _not_measured("failed_logins", "no user logged in; add `identity` to the platform file")
            failed += sum(len(logins(each, client.path).failed) for client in each.users_of(LOGIN))
        if gaps := self._reasons(UNKNOWN, "logins"):
            _not_measured("failed_logins", gaps[0])
        if late := self._reasons(NOT_TIMED, "logins"):
            self._not_timed(late[0])
        if "logins" in self._ignored.values():
            self._not_timed("--slow-machine ignores late logins")
        thin = [why for each in self._rounds if (why := too_thin(each, LOGIN, each.hit_at))]
        if thin and not failed and not self._reasons(PASS, "logins"):
            _not_measured("failed_logins", thin[0])
        return failed

    @property
    def leaders(self) -> Leaders:
        """The leaders of the first round, which is the one in which a `during` block ran."""
        first = self._rounds[0]
        before, changes = peers(first).leader_at(first.hit_at), leadership(first, returns=True)
        if before and not changes.new_leader and self._reasons(PASS, "leader_stays"):
            return Leaders(before.server, before.server)
        if not before or not changes.new_leader:
            _not_measured("leaders", changes.why or "no leader was seen")
        return Leaders(before.server, changes.new_leader)

    def __repr__(self) -> str:
        return f"<Result of {', '.join(self._experiments)}>"

    def __str__(self) -> str:
        """Say where the seconds went, which promises were not kept, and how to see more."""
        broken = [each for each in self._verdicts if each.verdict in (FAIL, UNKNOWN)]
        worst = self._downtime.worst
        commands = [each.reproduce for each in broken] + ([self._run.command(worst.round.recorded)] if worst else [])
        again = next(filter(None, commands + [each.reproduce for each in self._verdicts]), "")
        reasons = {each.why: f"not kept: {each.sentence}: {each.why}" for each in broken}
        lines = [explained(self._downtime)[0], *reasons.values(), f"report: {self.report}"]
        return "\n".join(filter(None, [*lines, again and f"repeat it with: {again}"]))

    def _check_fault(self) -> None:
        """Skip the test if this platform cannot have the fault, and fail it if a round did not have it."""
        if not self._rounds and all(each.verdict == NOT_RUN for each in self._verdicts):
            pytest.skip(self._verdicts[0].why)
        if not self._rounds or any(each.t0 is None for each in self._rounds):
            why = next((each.why for each in self._verdicts if each.verdict in (FAIL, UNKNOWN)), "see the report")
            raise AssertionError(f"no fault was injected: {why}")

    @cached_property
    def _rounds(self) -> list[Round]:
        return [one for each in self._run.experiments for one in each.rounds]

    @cached_property
    def _judged(self) -> dict[str, list[Judged]]:
        return with_promises(self._run, [asdict(each) for each in self._verdicts])

    @property
    def _ignored(self) -> dict[str, str]:
        """The checker of each broken promise that `--slow-machine` lets pass."""
        pairs = [pair for each in self._judged.values() for pair in each if self._options.get("slow_machine")]
        return {
            one.id: one.checker for row, one in pairs if reruns.is_late(row["verdict"], row["measured"], one.checker)
        }

    @cached_property
    def _downtimes(self) -> list[Downtime]:
        measured = {
            name: [figures(one) for one in self._rounds if one.experiment == name] for name in self._experiments
        }
        return [each for name, rounds in measured.items() for each in downtimes(self._judged.get(name, []), rounds)]

    @property
    def _downtime(self) -> Downtime:
        return max(self._downtimes, key=lambda each: each.worst.ms if each.worst else -1)

    def _timed(self) -> Downtime:
        """Return the longest time without writes, unless it was not measured or its promise is not timed."""
        every, worst = self._downtimes, self._downtime.worst
        broken = {each.checker for each in every if each.verdict == FAIL}
        late = self._reasons(NOT_TIMED, *(each.checker for each in every if each.verdict == NOT_TIMED))
        if late and not broken:
            self._not_timed(late[0])
        if not all(away.complete for each in every for away in each.rounds):
            _not_measured("the outage", "writes were not back at the end of the round")
        gaps = self._reasons(UNKNOWN, "recording", *(each.checker for each in every if each.verdict == UNKNOWN))
        if gaps or worst is None:
            _not_measured("the outage", gaps[0] if gaps else "no client wrote after the fault")
        if broken and broken <= {*self._ignored.values()}:
            self._not_timed("--slow-machine ignores late times")
        return self._downtime

    def _reasons(self, word: str, *checkers: str) -> list[str]:
        pairs = (pair for each in self._judged.values() for pair in each)
        return [row["why"] for row, promise in pairs if row["verdict"] == word and promise.checker in checkers]

    def _verdict(self, promise: str) -> Verdict:
        if promise not in self.verdicts:
            hint = did_you_mean(promise, self.verdicts) or f"; there are {', '.join(self.verdicts)}"
            raise AssertionError(f"no verdict on the promise {promise}{hint}")
        return self.verdicts[promise]

    def _not_timed(self, why: str) -> NoReturn:
        if self._fails_untimed:
            raise AssertionError(f"{NOT_TIMED}: {why}")
        pytest.skip(f"{NOT_TIMED}: {why}")


def _not_measured(figure: str, why: str) -> NoReturn:
    raise AssertionError(f"{figure} could not be measured: {why}")
