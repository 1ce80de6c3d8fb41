"""Makes the JSON file of `run --result`, from which the pytest fixture reads its figures (docs/reference/fixture.md).

The figures are those of the report. A test asserts on them, so a figure that cannot be trusted has no value: it has
the state `not measured` or `not timed` instead, and a reason. `not timed` means that the machine was too slow.

A round is one injection of an experiment's fault. A promise is a bound on the platform; its checker is the function
that gives it a verdict. A store is one replicated database, and each of its servers holds a copy.
"""

from __future__ import annotations

import json
from collections import defaultdict
from collections.abc import Callable
from dataclasses import replace
from functools import cached_property
from pathlib import Path
from typing import Any

import click

from chaosblink import __version__
from chaosblink.components.other_servers import SERVERS_KEY
from chaosblink.judgement import reruns
from chaosblink.judgement.assertions import verdict_as_paragraph
from chaosblink.judgement.checkers import checker_names_of_kind
from chaosblink.judgement.checkers.coverage import LOGIN_PATH, why_too_few_operations
from chaosblink.judgement.checkers.failover import find_failover
from chaosblink.judgement.checkers.finding import Kind
from chaosblink.judgement.checkers.leaders import leadership_of
from chaosblink.judgement.checkers.logins import count_logins
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.judgement.checkers.server_copies import gaps_in_final_reads, server_copies_of
from chaosblink.judgement.impact.downtime import Downtime, downtimes_worst_first
from chaosblink.judgement.verdicts import by_experiment, read_verdicts
from chaosblink.publish.joining import platform_id
from chaosblink.recording.files import PLAN
from chaosblink.recording.recorded_run import read_run
from chaosblink.recording.verdicts import DISPLAY_ORDER, FAIL, NOT_RUN, NOT_TIMED, PASS, UNKNOWN, Verdict
from chaosblink.report.diagnosis.explanation import explain_outage
from chaosblink.report.rounds.figures import RoundFigures, round_figures
from chaosblink.system import text_files

FORMAT = 1
"""Rises when a key is removed or changes its meaning."""
_NOT_MEASURED = "not measured"


def build_result(folder: Path, verdicts: list[Verdict] | None = None) -> dict[str, Any]:
    """Return a run's result. `verdicts` select an experiment of a run that has no report yet."""
    return _Measurements(folder, verdicts).content()


def write_result_at_end(context: click.Context, file: Path, recorded: Callable[[], Path | None]) -> None:
    """Write the result when the command ends, if it has `recorded` a run. An older result is removed at once."""

    def write() -> None:
        folder = recorded()
        if folder and (folder / PLAN).exists():
            text_files.write_text(file, json.dumps(build_result(folder), indent=1) + "\n")

    try:
        if file.is_symlink() or (file.exists() and not file.is_file()):
            raise text_files.FileError(f"--result would replace {file}, which is not a plain file: name another")
        file.parent.mkdir(parents=True, exist_ok=True)
        file.touch()  # fails now, and not after the run, if the file cannot be written
        file.unlink()
    except OSError as error:
        raise text_files.write_error(file, error) from None
    context.call_on_close(write)


class _NoValue(Exception):
    """Raised for a figure that has no value."""

    def __init__(self, state: str, why: str) -> None:
        super().__init__(state, why)
        self.state, self.why = state, why


class _Measurements:
    """The figures of a run's rounds. Each has a public method of its name, which raises _Missing without a value."""

    def __init__(self, folder: Path, verdicts: list[Verdict] | None) -> None:
        self._verdicts = read_verdicts(folder) if verdicts is None else verdicts
        self._run = read_run(folder, only=verdicts[0].experiment if verdicts else None)
        self._experiments = [each.name for each in self._run.experiments]
        self._options = self._run.facts.get("options") or {}
        self._broken = [each for each in self._verdicts if each.verdict in (FAIL, UNKNOWN)]

    def content(self) -> dict[str, Any]:
        """Return what the file holds."""
        measures = (self.outage_s, self.stages, self.lost_writes, self.failed_logins, self.leaders)
        # A promise can have a verdict in several experiments. The dictionary below keeps the last, which is the worst.
        worst_last = sorted(self._verdicts, key=lambda each: -DISPLAY_ORDER.index(each.verdict))
        return {
            "format": FORMAT,
            "chaosblink": __version__,
            "folder": str(self._run.folder.absolute()),
            "platform_id": platform_id(self._run),
            "experiments": self._experiments,
            "strict": bool(self._options.get("strict")),
            "fault": self._fault(),
            "figures": {each.__name__: self._figure(each) for each in measures},
            "verdicts": {
                each.promise: each.to_json()
                | {"ignored": each.promise in self._ignored, "message": verdict_as_paragraph(each)}
                for each in worst_last
            },
            "explanation": self._explanation(),
            "reproduce": self._reproduce(),
        }

    def _figure(self, measure: Callable[[], object]) -> dict[str, object]:
        """Return a figure's entry: its value, or the reason why it has none."""
        fault = self._fault()
        if fault["state"] != "injected":
            return {"state": _NOT_MEASURED, "why": f"no fault was injected: {fault['why']}"}
        try:
            return {"state": "measured", "value": measure()}
        except _NoValue as missing:
            return {"state": missing.state, "why": missing.why}
        except Exception as error:  # a damaged recording must fail only the tests that read this figure
            return {"state": _NOT_MEASURED, "why": f"{type(error).__name__}: {error}"}

    def outage_s(self) -> float:
        """Return the time without writes in the worst round."""
        worst = self._trusted_downtime().worst
        assert worst
        return worst.ms / 1000

    def stages(self) -> dict[str, float]:
        """Return the seconds of that outage by stage, in order."""
        sentence, stages = explain_outage(self._trusted_downtime())
        if not stages and (sentence or self.outage_s()):  # without any outage, an empty result is right
            raise _NoValue(_NOT_MEASURED, sentence or "a maintenance is not divided into stages")
        seconds: dict[str, float] = defaultdict(float)
        for each in stages:
            seconds[each.stage] += each.ms / 1000
        return dict(seconds)

    def lost_writes(self) -> list[str]:
        """Return the ids of acknowledged writes that a server lacks. Unconfirmed ones count only if promised.

        A loss is certain even if some servers were not read. That nothing was lost is certain only if all were.
        """
        lost: list[str] = []
        doubts = self._reasons(UNKNOWN, *checker_names_of_kind(Kind.LOSS))
        for recorded in self._rounds:
            written_stores = recorded.stores("all")
            read_stores = [read.store for read in recorded.final_reads]
            copies = server_copies_of(recorded, sorted({*written_stores, *read_stores}))
            lost += dict.fromkeys(write for copy in copies for write in copy.lost)  # each id once
            doubts += [why for store in written_stores for why in gaps_in_final_reads(recorded, store, {})]
            if not copies:
                doubts.append("no store was read")
        if doubts and not lost:
            raise _NoValue(_NOT_MEASURED, doubts[0])
        return lost

    def failed_logins(self) -> int:
        """Count the failed logins and Locust requests of all rounds, without those in flight when the fault hit."""
        failed = 0
        for each in self._rounds:
            if not each.operations_on(LOGIN_PATH):
                raise _NoValue(_NOT_MEASURED, "no user logged in; add `identity` to the platform file")
            failed += sum(len(count_logins(each, client.path).failed) for client in each.clients_for(LOGIN_PATH))
        if gaps := self._reasons(UNKNOWN, "logins"):
            raise _NoValue(_NOT_MEASURED, gaps[0])
        if late := self._reasons(NOT_TIMED, "logins"):
            raise _NoValue(NOT_TIMED, late[0])
        if "logins" in self._ignored.values():
            raise _NoValue(NOT_TIMED, "--slow-machine ignores late logins")
        # A count of zero proves nothing if there were too few logins, unless a promise about them has passed.
        too_few = [why for each in self._rounds if (why := why_too_few_operations(each, LOGIN_PATH, each.fault_at))]
        if too_few and not failed and not self._reasons(PASS, "logins"):
            raise _NoValue(_NOT_MEASURED, too_few[0])
        return failed

    def leaders(self) -> dict[str, str]:
        """Return the leaders of the first round, which is the one in which a `during` block ran."""
        first = self._rounds[0]
        # `led` is the component whose leader is watched. A fault on any server names none, so take the only store.
        if first.led_component == SERVERS_KEY and len(stores := first.stores("all")) == 1:
            component = stores[0].partition("-")[0]  # `redis` for the store `redis-1`
            first = replace(first, settings=first.settings | {"led": component})
        before = leadership_of(first).leader_at(first.fault_at)
        changes = find_failover(first, returns=True)
        if before and not changes.new_leader and self._reasons(PASS, "leader_stays"):
            return {"before": before.server, "after": before.server}
        if not before or not changes.new_leader:
            raise _NoValue(_NOT_MEASURED, changes.why or "no leader was seen")
        return {"before": before.server, "after": changes.new_leader}

    def _explanation(self) -> str:
        """Say where the seconds went, and which promises were not kept."""
        reasons = {each.why: f"not kept: {each.sentence}: {each.why}" for each in self._broken}
        about_outage = explain_outage(self._longest_downtime)[0] if self._downtimes else ""
        return "\n".join(filter(None, [about_outage, *reasons.values()]))

    def _reproduce(self) -> str:
        """Return the command that repeats a broken round, or else the slowest."""
        commands = [each.reproduce for each in self._broken]
        if self._downtimes and (worst := self._longest_downtime.worst):
            commands.append(self._run.command(worst.round.recorded))
        return next(filter(None, commands + [each.reproduce for each in self._verdicts]), "")

    def _fault(self) -> dict[str, str]:
        """Say whether every round had its fault."""
        if not self._rounds and all(each.verdict == NOT_RUN for each in self._verdicts):
            return {"state": NOT_RUN, "why": self._verdicts[0].why}
        if not self._rounds or any(each.t0 is None for each in self._rounds):  # t0 is when the fault took effect
            return {"state": "not injected", "why": next((each.why for each in self._broken), "see the report")}
        return {"state": "injected"}

    @cached_property
    def _rounds(self) -> list[Round]:
        return [one for each in self._run.experiments for one in each.rounds]

    @cached_property
    def _ignored(self) -> dict[str, str]:
        """The checker of each broken promise that `--slow-machine` lets pass."""
        if not self._options.get("slow_machine"):
            return {}
        return {
            each.promise: each.checker
            for each in self._verdicts
            if each.checker and reruns.failed_only_on_time(each.verdict, each.measured, each.checker)
        }

    @cached_property
    def _downtimes(self) -> list[Downtime[RoundFigures]]:
        """The times without writes, for all experiments."""
        measured = {
            name: [round_figures(one) for one in self._rounds if one.experiment == name] for name in self._experiments
        }
        promised = by_experiment(self._verdicts)
        return [
            each for name, rounds in measured.items() for each in downtimes_worst_first(promised.get(name, []), rounds)
        ]

    @property
    def _longest_downtime(self) -> Downtime[RoundFigures]:
        return max(self._downtimes, key=lambda each: each.worst.ms if each.worst else -1)

    def _trusted_downtime(self) -> Downtime[RoundFigures]:
        """Return the longest time without writes, unless it was not measured or its promise is not timed."""
        late = [each for each in self._downtimes if not each.in_time]
        failed_checkers = {each.checker for each in late if each.verdict == FAIL}
        untimed_checkers = [each.checker for each in late if each.verdict == NOT_TIMED]
        unknown_checkers = [each.checker for each in self._downtimes if each.verdict == UNKNOWN]
        worst = self._longest_downtime.worst
        if not failed_checkers and (reasons := self._reasons(NOT_TIMED, *untimed_checkers)):
            raise _NoValue(NOT_TIMED, reasons[0])
        if not all(one.complete for each in self._downtimes for one in each.rounds):
            raise _NoValue(_NOT_MEASURED, "writes were not back at the end of the round")
        if reasons := self._reasons(UNKNOWN, "recording", *unknown_checkers):
            raise _NoValue(_NOT_MEASURED, reasons[0])
        if worst is None:
            raise _NoValue(_NOT_MEASURED, "no client wrote after the fault")
        if failed_checkers and failed_checkers <= set(self._ignored.values()):
            raise _NoValue(NOT_TIMED, "--slow-machine ignores late times")
        return self._longest_downtime

    def _reasons(self, word: str, *checkers: str) -> list[str]:
        """Return the reasons of the promises on which one of these checkers gave this verdict."""
        return [
            each.why for each in self._verdicts if each.verdict == word and each.checker and each.checker in checkers
        ]
