"""The ways in which a test injects a fault, or has its own maintenance watched."""

from __future__ import annotations

import copy
import json
import os
import shlex
import threading
from collections.abc import Generator
from contextlib import ExitStack, nullcontext
from pathlib import Path
from typing import Any, NoReturn

import pytest

from . import command, conclusion, steps
from .maintenance import EXPERIMENT, READY, Maintenance
from .result import Result

__tracebackhide__ = True
_NOT_FOR_TESTS = (
    "--all",
    "--baseline",
    "--confirm",
    "--experiment",
    "--find-load",
    "--few-rounds",
    "--history",
    "--list",
    "--result",
    "--storm",
)
"""Options of `run` that choose the experiments, or need a whole run."""
_IN_PYTEST = {"--yes allows": "--chaos-yes allows", "with --platform FILE;": "with --chaos-platform FILE;"}
_LEAVE_OUT = '-m "not chaos" leaves out these tests'
_ROUND, _UNSERVED, _RELEASED = "round", "unserved.json", "released"
"""The files through which a block talks to its run; the other side is the engine's runs/for_pytest.py."""


class _Fault:
    """What plain and async tests know of a fault."""

    def __init__(self, run: command.Command) -> None:
        self._run = run
        self._result: Result | None = None
        self.victims: list[str] = []
        """The servers that it has hit."""

    def _await_service(self) -> steps.Steps:
        answer = self._run.folder / _UNSERVED
        yield from self._run._await(answer.exists)
        if not answer.exists():
            raise AssertionError("the round ended before the clients were served")
        if unserved := json.loads(answer.read_bytes()):
            raise AssertionError(f"service did not return during the fault: {'; '.join(unserved)}")

    @property
    def result(self) -> Result:
        """What the round measured."""
        if self._result is None:
            raise AssertionError("the round is not over: read fault.result after the `with` block")
        return self._result

    def _events(self, name: str) -> list[dict[str, Any]]:
        try:
            timeline = Path((self._run.folder / _ROUND).read_text(encoding="utf-8"), "timeline.jsonl").read_bytes()
        except FileNotFoundError:
            return []
        events = [json.loads(line) for line in timeline.split(b"\n")[:-1] if b'"fault"' in line]
        return [each["data"] for each in events if each["kind"] == "fault" and each["data"].get("event") == name]


class Fault(_Fault):
    """A fault that lasts at least until the end of its `with` block."""

    def wait_until_served(self) -> None:
        """Wait until all our clients are served without the victims; AssertionError once the bound has long passed."""
        steps.run(self._await_service())


class AsyncFault(_Fault):
    """A fault that lasts at least until the end of its `async with` block."""

    async def wait_until_served(self) -> None:
        """Wait as `Fault.wait_until_served` does, while the event loop keeps running."""
        await steps.run_async(self._await_service())


class Chaos:
    """The fixture `chaos`. Every call injects a new fault, except in `chaosblink run`, whose rounds it returns."""

    def __init__(self, config: pytest.Config, shared: Path, under_way: Any = None) -> None:
        self._config, self._shared, self._under_way = config, shared, under_way
        self._of_this_test: list[Result] = []
        self._busy = threading.Lock()
        self._platform: Path | None = None

    def on(self, platform: str | os.PathLike[str]) -> Chaos:
        """Return the fixture for the servers of another platform file, such as one that a fixture has written."""
        if self._under_way:
            pytest.skip("chaos.on needs its own rounds, and those of `chaosblink run` are over: use pytest")
        if not isinstance(platform, str | os.PathLike):
            self._refuse("chaos.on takes the path of a platform file: write the file first, as YAML or JSON")
        other = copy.copy(self)  # it shares the lock and this test's results
        other._platform = Path(platform).absolute()
        return other

    def run(self, experiment: str | os.PathLike[str], rounds: int | None = None) -> Result:
        """Run an experiment, given by its name or file, and return what it measured. The default is one round."""
        name = os.fspath(experiment)
        if self._under_way:
            if name not in self._under_way.experiments:
                pytest.skip(f"{name} {conclusion.NOT_CHOSEN}")
            folder = self._under_way.folder
            return self._noted(Result(folder, folder / "index.html", self._under_way.recording(name).verdicts))
        with ExitStack() as stack:
            arguments = ["--rounds=1", *self._options(), *([] if rounds is None else [f"--rounds={rounds}"])]
            run = steps.run(self._start(stack, [*arguments, "--", name], block=False))
            return steps.run(self._finish(run))

    def during(self, experiment: str | os.PathLike[str]) -> steps.Block[Fault, AsyncFault]:
        """Run one round, enter the block once its fault has hit, and keep the fault until the block ends."""
        return steps.Block(lambda is_async: self._during(os.fspath(experiment), AsyncFault if is_async else Fault))

    def _during(self, experiment: str, kind: type[_Fault]) -> steps.Steps:
        if self._under_way:
            pytest.skip("chaos.during needs its own round, and those of `chaosblink run` are over: use pytest")
        with ExitStack() as stack:
            run = yield from self._start(stack, [*self._options(), "--rounds=1", "--", experiment], block=True)
            fault = kind(run)
            if not (yield from run._await(lambda: fault._events("bitten"))):
                yield from self._finish(run)
                raise AssertionError("no fault was injected, so the block was not run")
            fault.victims = list(fault._events("bitten")[0]["victims"])
            error = yield fault
            expired = fault._events("reverted") or run.process.poll() is not None
            fault._result = yield from self._finish(run)  # the data is checked, whatever the block found
            if expired and error is None:
                raise AssertionError("the fault ended before the block did: shorten the block, or raise the `ttl`")

    def watch(self) -> steps.Block[Maintenance, Maintenance]:
        """Run one round in which the block takes the place of the fault. It is entered once all clients are served."""
        return steps.Block(lambda _is_async: self._watch())

    def _watch(self) -> steps.Steps:
        if self._under_way:
            pytest.skip("chaos.watch needs its own round, and those of `chaosblink run` are over: use pytest")
        with ExitStack() as stack:
            arguments = [*self._options(), "--rounds=1", "--", EXPERIMENT]
            run = yield from self._start(stack, arguments, block=False, watched=True)
            if not (yield from run._await((run.folder / READY).exists)):
                yield from self._finish(run)
                raise AssertionError("the round did not begin, so the block was not run")
            maintenance = Maintenance(run.folder)
            maintenance._send(begins="the test's block")
            error = yield maintenance
            maintenance._send(ends="" if error is None else f"raised {type(error).__name__}")
            maintenance._result = yield from self._finish(run)
            if error is None:
                maintenance._result.keeps("maintenance-succeeds")  # the block may have outlasted the watch

    def _start(
        self, stack: ExitStack, arguments: list[str], block: bool, watched: bool = False
    ) -> Generator[None, None, command.Command]:
        """Start a command of the engine in its turn. It ends with the stack at the latest."""
        if not command._program():
            self._refuse(f"chaosblink is not installed: {command._INSTALL}; {_LEAVE_OUT}")
        if not self._busy.acquire(blocking=False):
            raise AssertionError("faults cannot overlap: call `chaos` again after the `with` block")
        stack.callback(self._busy.release)
        lock = stack.enter_context((yield from command._await_turn(self._shared)))
        directory = self._config.invocation_params.dir
        try:
            return stack.enter_context(
                command.started(self._shared, arguments, directory, self._show, block, watched=watched, held=lock)
            )
        except FileNotFoundError:  # an upgrade has removed the Python of pipx's environment
            self._refuse(f"{command._program()[0]} cannot be started: {command._INSTALL}")

    def _options(self) -> list[str]:
        """Return pytest's options and settings as options of `chaosblink run`."""
        config, option = self._config, self._config.option
        try:
            words = shlex.split(" ".join([config.getini("chaos_options"), *option.chaos_options]))
        except ValueError as error:
            self._refuse(f"chaosblink: --chaos-options: {error}; quote them as in a shell")
        if wrong := [word for word in words if word.partition("=")[0] in _NOT_FOR_TESTS]:
            self._refuse(f"chaosblink: tests cannot use {wrong[0]}: leave it out")
        if file := self._platform or option.chaos_platform:
            words.append(f"--platform={file}")
        elif file := config.getini("chaos_platform"):
            words.append(f"--platform={(config.inipath.parent if config.inipath else config.rootpath) / file}")
        strict = option.chaos_strict or "--strict" in config.invocation_params.args  # pytest owns that name
        return words + ["--yes"] * option.chaos_yes + ["--strict"] * strict

    def _finish(self, run: command.Command) -> Generator[None, None, Result]:
        """Let the fault end, and wait for the run's result."""
        (run.folder / _RELEASED).touch()
        yield from run._await()
        if content := command._result(run.folder):
            folder = Path(content["folder"])
            report = conclusion.place(self._shared, folder, content["platform_id"]) / "index.html"
            return self._noted(Result(folder, report, content=content))
        if mismatch := command._mismatch(run.folder):
            self._refuse(mismatch)
        said = command.output(run.folder).strip() or f"the run ended with exit code {run.process.returncode}"
        for words, ours in _IN_PYTEST.items():
            said = said.replace(words, ours)
        if run.process.returncode == conclusion.BAD_INPUT:
            has_file = any(word.startswith("--platform") for word in self._options())
            self._refuse(said if has_file else f"{said}; {_LEAVE_OUT}")
        raise pytest.fail.Exception(said, pytrace=False)

    def _refuse(self, why: str) -> NoReturn:
        """Fail the test, and give the session exit code 2. xdist would report `pytest.exit` as a crashed worker."""
        self._shared.mkdir(mode=0o700, exist_ok=True)
        (self._shared / command.REFUSED).touch()
        raise pytest.fail.Exception(why, pytrace=False) from None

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
        vars(report)["chaos_folders"] = [str(each.report.parent) for each in results]
        if report.failed:
            report.sections += [("chaosblink", str(each)) for each in results]
        if report.when == "teardown":
            self._of_this_test.clear()
