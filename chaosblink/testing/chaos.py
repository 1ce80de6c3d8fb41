"""The two ways in which a test injects a fault."""

from __future__ import annotations

import os
import shlex
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext
from pathlib import Path
from typing import TYPE_CHECKING

import pytest

from chaosblink import text_files
from chaosblink.history import Event, read_events
from chaosblink.judgement.checkers.rounds import TIMELINE
from chaosblink.runs import for_pytest
from chaosblink.testing import command, conclusion
from chaosblink.testing.result import Result

if TYPE_CHECKING:
    from chaosblink.runs.run import Session

__tracebackhide__ = True
_NOT_FOR_TESTS = ("--all", "--baseline", "--confirm", "--experiment", "--find-load", "--history", "--list", "--storm")
"""Options of `run` that choose the experiments, or need a whole run."""
_IN_PYTEST = {"--yes allows": "--chaos-yes allows", "with --platform FILE;": "with --chaos-platform FILE;"}


class Fault:
    """A fault that lasts at least until the end of its `with` block."""

    def __init__(self, run: command.Command) -> None:
        self._run = run
        self._result: Result | None = None
        self.victims: list[str] = []
        """The servers that it has hit."""

    def wait_until_served(self) -> None:
        """Wait until all our clients are served without the victims; AssertionError once the bound has long passed."""
        answer = self._run.folder / for_pytest.UNSERVED
        self._run.wait(answer.exists)
        if not answer.exists():
            raise AssertionError("the round ended before the clients were served")
        if unserved := text_files.read_json(answer):
            raise AssertionError(f"service did not return during the fault: {'; '.join(unserved)}")

    @property
    def result(self) -> Result:
        """What the round measured."""
        if self._result is None:
            raise AssertionError("the round is not over: read fault.result after the `with` block")
        return self._result

    def _events(self, name: str) -> list[Event]:
        try:
            events = read_events(Path((self._run.folder / for_pytest.ROUND).read_text(encoding="utf-8"), TIMELINE))
        except FileNotFoundError:
            return []
        return [event for event in events if event.kind == "fault" and event.data.get("event") == name]


class Chaos:
    """The fixture `chaos`. Every call injects a new fault, except in `chaosblink run`, whose rounds it returns."""

    def __init__(self, config: pytest.Config, shared: Path, under_way: Session | None = None) -> None:
        self._config, self._shared, self._under_way = config, shared, under_way
        self._of_this_test: list[Result] = []
        self._busy = False

    def run(self, experiment: str | os.PathLike[str], rounds: int | None = None) -> Result:
        """Run an experiment, given by its name or file, and return what it measured. The default is one round."""
        name = os.fspath(experiment)
        if self._under_way:
            if name not in self._under_way.experiments:
                pytest.skip(f"{name} {conclusion.NOT_CHOSEN}")
            folder = self._under_way.folder
            return self._noted(Result(folder, folder / "index.html", self._under_way.recording(name).verdicts))
        with self._started(name, rounds, block=False) as run:
            return self._finished(run)

    @contextmanager
    def during(self, experiment: str | os.PathLike[str]) -> Iterator[Fault]:
        """Run one round, enter the block once its fault has hit, and keep the fault until the block ends."""
        if self._under_way:
            pytest.skip("chaos.during needs its own round, and those of `chaosblink run` are over: use pytest")
        with self._started(os.fspath(experiment), 1, block=True) as run:
            fault = Fault(run)
            if not run.wait(lambda: fault._events("bitten")):
                self._finished(run)
                raise AssertionError("no fault was injected, so the block was not run")
            fault.victims = list(fault._events("bitten")[0].data["victims"])
            try:
                yield fault
            except BaseException as error:
                if not _is_urgent(error):  # the data is checked, whatever the block found
                    fault._result = self._finished(run)
                raise
            expired = fault._events("reverted") or run.process.poll() is not None
            fault._result = self._finished(run)
            if expired:
                raise AssertionError("the fault ended before the block did: shorten the block, or raise the `ttl`")

    @contextmanager
    def _started(self, experiment: str, rounds: int | None, block: bool) -> Iterator[command.Command]:
        if self._busy:
            raise AssertionError("faults cannot overlap: call `chaos` again after the `with` block")
        arguments = ["--rounds=1", *self._options(), *([] if rounds is None else [f"--rounds={rounds}"])]
        directory, self._busy = self._config.invocation_params.dir, True
        try:
            with command.started(self._shared, [*arguments, "--", experiment], directory, self._show, block) as run:
                yield run
        finally:
            self._busy = False

    def _options(self) -> list[str]:
        """Return pytest's options and settings as options of `chaosblink run`."""
        config, option = self._config, self._config.option
        try:
            words = shlex.split(" ".join([config.getini("chaos_options"), *option.chaos_options]))
        except ValueError as error:
            pytest.exit(f"chaosblink: --chaos-options: {error}; quote them as in a shell", conclusion.BAD_INPUT)
        if wrong := [word for word in words if word.partition("=")[0] in _NOT_FOR_TESTS]:
            pytest.exit(f"chaosblink: tests cannot use {wrong[0]}: leave it out", conclusion.BAD_INPUT)
        if option.chaos_platform:
            words.append(f"--platform={option.chaos_platform}")
        elif file := config.getini("chaos_platform"):
            words.append(f"--platform={(config.inipath.parent if config.inipath else config.rootpath) / file}")
        strict = option.chaos_strict or "--strict" in config.invocation_params.args  # pytest owns that name
        return words + ["--yes"] * option.chaos_yes + ["--strict"] * strict

    def _finished(self, run: command.Command) -> Result:
        """Let the fault end, and wait for the run's result."""
        (run.folder / for_pytest.RELEASED).touch()
        run.wait()
        if folder := command.recorded(run.folder):
            return self._noted(Result(folder, conclusion.place(self._shared, folder) / "index.html"))
        if run.process.returncode == conclusion.BAD_INPUT:
            (run.folder / command.REFUSED).touch()
        said = command.output(run.folder).strip() or f"the run ended with exit code {run.process.returncode}"
        for words, ours in _IN_PYTEST.items():
            said = said.replace(words, ours)
        raise pytest.fail.Exception(said, pytrace=False)

    def _noted(self, result: Result) -> Result:
        self._of_this_test.append(result)
        result._check_fault()
        return result

    def _show(self, line: str) -> None:
        """Print a line of a run with -v, except the path of a report that the session's will replace."""
        terminal = self._config.pluginmanager.getplugin("terminalreporter")
        capture = self._config.pluginmanager.getplugin("capturemanager")
        if terminal and self._config.option.verbose > 0 and not line.startswith("report: "):
            with capture.global_and_fixture_disabled() if capture else nullcontext():
                terminal.write_line(f"  {line}")

    def _annotate(self, item: pytest.Item, report: pytest.TestReport) -> None:
        """Add the results that a test has made, or got as fixtures, to its report."""
        given = [each for each in (getattr(item, "funcargs", None) or {}).values() if isinstance(each, Result)]
        results = list(dict.fromkeys([*self._of_this_test, *given]))
        about = {name for each in results for name in each._experiments}
        vars(report)["chaos_experiment"] = about.pop() if len(about) == 1 else ""
        if report.failed:
            report.sections += [("chaosblink", str(each)) for each in results]
        if report.when == "teardown":
            self._of_this_test.clear()


def _is_urgent(error: BaseException) -> bool:
    """Return whether a test must end at once: after Ctrl-C, an exit, or the limit of pytest-timeout."""
    timed_out = isinstance(error, pytest.fail.Exception) and str(error).startswith("Timeout")
    return timed_out or isinstance(error, KeyboardInterrupt | SystemExit | GeneratorExit | pytest.exit.Exception)
