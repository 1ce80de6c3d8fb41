"""Runs test files on a live platform, one verdict per test, and controls who may use a platform at the same time.

This is the code behind the commands `conformance`, `soak` and `procedures`. For a platform in a cluster, the first
two start a pod there, which runs the same command. The procedures are the kubectl commands from the document of the
production platform's owner.
"""

from __future__ import annotations

import fcntl
import time
from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

import click

from blinkchamber.conformance import cluster
from blinkchamber.conformance.exposure import mounted_secret_forms, secret_forms
from blinkchamber.conformance.verdict_list import VerdictCollector, pytest_command_for
from blinkchamber.lifecycle import cluster_life
from blinkchamber.lifecycle.platform_life import running_platform
from blinkchamber.local.target import try_lock
from blinkchamber.locations import SUITES
from blinkchamber.runs import suite_results
from blinkchamber.runs.suites import INTERRUPTED_EXIT_CODE, run_pytest
from chaosblink.judgement.checkers.facts import What
from chaosblink.judgement.deciding.outcome import decide
from chaosblink.platforms import PlatformError, Target, open_target
from chaosblink.publish.outputs import judge_and_report
from chaosblink.recording import circumstances, plan_facts, run_facts
from chaosblink.recording.files import CONFORMANCE
from chaosblink.recording.verdicts import Verdict
from chaosblink.runs import run_folder
from chaosblink.system.locations import IN_CHECKOUT
from chaosblink.system.terminal import align_columns
from chaosblink.waiting import until

TURN_WITHIN_S = 180.0
"""Seconds that a test waits for its turn: longer than all other tests of a run take together."""


@contextmanager
def hold_shared(target: Target) -> Iterator[None]:
    """Share the platform with other conformance runs; PlatformError at once while a chaos run holds it."""
    # a chaos run uses filelock, which takes the same kernel lock (flock) and never removes the file
    with (target.state / "lock").open("a") as file:
        if not try_lock(file, fcntl.LOCK_SH):
            raise PlatformError(f"a chaos run holds platform {target.name!r} alone; wait for it to end")
        yield


@contextmanager
def hold_for_one_test(target: Target, alone: bool) -> Iterator[None]:
    """Wait until a test may run: alone, or with other tests that need not be alone. Timeout after `TURN_WITHIN_S`."""
    mode = fcntl.LOCK_EX if alone else fcntl.LOCK_SH
    with (target.state / "conformance.lock").open("a") as file:
        until(lambda: try_lock(file, mode), TURN_WITHIN_S, "the test's turn on the platform", every=0.05)
        yield


Progress = Callable[[str], None]
DEFAULT_WORKERS = 3
"""On two cores, a fourth worker makes the suites no quicker."""
RERUN_OPTIONS = ("--reruns=1", "--reruns-delay=10")
"""Options of pytest-rerunfailures: retry a failed test once after 10 s, long enough for a failover."""
_REASONS_SHOWN = 4
TEST_FILE_PATTERNS = ("findings/test_*.py", "*/test_conformance*.py")
"""The test files. suites/findings comes first: its tests take longest, and would otherwise run alone at the end."""


def run_conformance(
    name: str,
    names: tuple[str, ...],
    into: Path | None,
    workers: int | None,
    confirm: bool,
    keep: bool,
    overrides: tuple[str, ...],
    progress: Progress,
) -> int:
    """Return 0 if every verdict is pass, not run or not timed, 1 if one is not, 130 if interrupted.

    `names` are folders of `suites/` (default: all). `into` is the folder of a chaos run whose report should include the
    verdicts; the default is a new folder. With `confirm`, failed tests are retried once, and the verdict says so.
    """
    chosen = conformance_files(names)
    if workers is None:
        workers = DEFAULT_WORKERS
    if cluster := cluster_life.selected_cluster(name):
        command = ["conformance", f"--workers={workers}", *(f"--suite={each}" for each in names)]
        if confirm:
            command.append("--confirm")
        suite_results.remember_latest(name, "conformance", None)  # `run --include` must not find an older result
        code, folders = cluster.run(command, overrides, keep, progress)
        for folder in folders:
            suite_results.remember_latest(name, "conformance", folder)
            if into and (folder / CONFORMANCE).exists():
                suite_results.store(into, suite_results.read_verdicts(folder / CONFORMANCE))
                click.echo(f"report: {judge_and_report(into)}")
                code = code or decide(into).code
        return code
    with ExitStack() as held:
        target = held.enter_context(running_platform(name, overrides, keep, progress))
        held.enter_context(hold_shared(target))
        if target.kind == "kubernetes":  # only the cluster's lease excludes runs from other machines
            held.enter_context(target.hold())
        return _run_and_report(
            target, "conformance", chosen, [f"-n{workers}", *(RERUN_OPTIONS if confirm else ())], into=into
        )


SUITE_BY_SOAK_SUBJECT = {"events": "eventrelay", "mails": "mail", "films": "videoapp"}
"""What can be sent during a series of kills, and the suite that judges it."""


def run_soak(
    name: str, what: str, number: int, seed: int, keep: bool, overrides: tuple[str, ...], progress: Progress
) -> int:
    """Send a large number of `SUITE_BY_SOAK_SUBJECT` during a series of kills; same exit codes as `run_conformance`."""
    command = ["soak", f"--{what}={number}", f"--seed={seed}"]
    if cluster := cluster_life.selected_cluster(name):
        return cluster.run(command, overrides, keep, progress)[0]
    with running_platform(name, overrides, keep, progress) as target:
        again = " ".join(["chaosblink", *command, target.options]).rstrip()
        options = ["-n0", f"--soak={number}", f"--seed={seed}"]
        files = [SUITES / SUITE_BY_SOAK_SUBJECT[what] / "test_soak.py"]
        return _run_and_report(target, "soak", files, options, command=again, secrets=mounted_secret_forms)


def run_procedures(name: str, only: str) -> int:
    """Run the owner's commands with kubectl from outside a cluster; same exit codes as `run_conformance`.

    `only` is an expression for pytest's -k; empty runs all.
    """
    if not cluster_life.selected_cluster(name):
        raise PlatformError("the procedures use kubectl: name a cluster with --context NAME or --target kind")
    suite_results.remember_latest(name, "procedures", None)  # `run --include` must not find an older result
    cluster.kubectl_path()  # fails early without kubectl
    target = open_target(name)
    files = sorted((SUITES / "procedures").glob("test_*.py"))
    with hold_shared(target), target.hold():
        return _run_and_report(target, "procedures", files, ["-n0", "-k", only])


def conformance_files(names: tuple[str, ...] = ()) -> list[Path]:
    """Return the files with conformance tests, the slowest first; PlatformError for a folder without any."""
    files = [path for pattern in TEST_FILE_PATTERNS for path in sorted(SUITES.glob(pattern))]
    known = sorted({path.parent.name for path in files})
    if unknown := [name for name in names if name not in known]:
        raise PlatformError(f"no conformance suite {unknown[0]!r}; there are {', '.join(known)}")
    return [path for path in files if not names or path.parent.name in names]


def _run_and_report(
    target: Target,
    kind: str,
    files: Iterable[Path],
    options: Iterable[str],
    command: str = "",
    secrets: Callable[[Target], dict[bytes, str]] = secret_forms,
    into: Path | None = None,
) -> int:
    """Run test files on a platform that is already held, write verdicts and report, and return the exit code.

    `kind` names a new folder, `options` are pytest's. `command` repeats the tests [default: one for each]. `secrets`
    returns the texts that must not appear in a verdict.
    """
    began = time.monotonic()
    folder = into or run_folder.reserve_folder(f"{target.kind}-{kind}")
    if not into:
        run_folder.create(target, {"seed": None, kind: True}, folder=folder)
        # an empty plan shows that no round is missing
        plan_facts.write(folder, {"seed": None, "rounds": []})
    verdicts = run_and_store_verdicts(target, folder, files, options, command, secrets)
    if not into:
        run_facts.update(folder, {"duration_s": round(time.monotonic() - began, 1)})
        if kind == "procedures":
            suite_results.remember_latest(target.name, kind, folder)
    page = judge_and_report(folder)
    _print_verdicts(verdicts)
    click.echo(f"report: {page}")
    return decide(folder).code


def run_and_store_verdicts(
    target: Target,
    folder: Path,
    files: Iterable[Path],
    options: Iterable[str],
    command: str = "",
    secrets: Callable[[Target], dict[bytes, str]] = secret_forms,
) -> list[Verdict]:
    """Run test files, and store their verdicts in a run's folder."""
    listed = VerdictCollector()
    # suites/plugin.py orders the tests, so xdist must not. Its `loadgroup` mode hangs when a dead worker is replaced,
    # so none is replaced, and the tests that did not run count as unknown.
    shared_options = [
        f"--platform={target.name}",
        "--dist=loadgroup",
        "--no-loadscope-reorder",
        "--max-worker-restart=0",
    ]
    code = run_pytest(files, [*shared_options, "-q", "--tb=no", "-rN", "--no-header", *options], [listed])
    verdicts = listed.verdicts(secrets(target), lambda test: command or _command_to_repeat(target, test))
    suite_results.store(folder, verdicts)
    _record_abnormal_end(folder, code, {verdict.verdict for verdict in verdicts})
    return verdicts


def _record_abnormal_end(folder: Path, code: int, outcomes: set[str]) -> None:
    """Fail the run if pytest was interrupted, or if it failed or passed nothing and no verdict says so."""
    failure_id = "suites-end"
    ending = failure_id, "The suites come to their end, and a test passes", f"pytest ended with exit code {code}"
    went_wrong = code != 0 or "pass" not in outcomes
    verdicts_show_it = "fail" in outcomes or "unknown" in outcomes
    if code == INTERRUPTED_EXIT_CODE:
        circumstances.add_failure(folder, circumstances.RunFailure(*ending, code=130))
    elif went_wrong and not verdicts_show_it:
        circumstances.add_failure(folder, circumstances.RunFailure(*ending))
    else:
        circumstances.remove_failure(folder, failure_id)


def _command_to_repeat(target: Target, test: str) -> str:
    """Return the command that repeats a test: alone in a local checkout, else with its whole suite."""
    if target.kind == "local" and IN_CHECKOUT:
        return pytest_command_for(test)
    # `test` looks like suites/vault/test_conformance.py::test_quorum[vault-0]
    folder = Path(test.partition("::")[0]).parent.name
    name = test.rpartition("::")[2].partition("[")[0]
    if folder == "procedures":
        return f"chaosblink procedures {target.options} -k {name}"
    return " ".join(f"chaosblink conformance {target.options} --suite {folder}".split())


def _print_verdicts(verdicts: list[Verdict]) -> None:
    """Print each component's counts, then the broken promises, then the main reasons why tests were not run."""
    by_component: dict[str, list[Verdict]] = {}
    for each in verdicts:
        by_component.setdefault(each.promise.partition("/")[0], []).append(each)
    rows = []
    for component, members in by_component.items():
        outcomes = Counter(each.verdict for each in members)
        rows.append((component, ", ".join(f"{count} {word}" for word, count in outcomes.most_common())))
    for line in align_columns(rows):
        click.echo(line)
    for component, members in by_component.items():
        for each in members:
            if each.verdict not in {"pass", "not run"} or each.facts_about(What.SECOND_ATTEMPT):
                click.echo(f"{each.verdict.upper()}: {component}: {each.sentence}: {each.why}")
    _print_skipped([each for each in verdicts if each.verdict == "not run"])


def _print_skipped(skipped: list[Verdict]) -> None:
    """Print how many tests do not apply to this platform, and the main reasons why others were not run."""
    reasons_of_applicable = [each.why for each in skipped if not each.facts_about(What.DOES_NOT_APPLY)]
    if len(skipped) > len(reasons_of_applicable):
        click.echo(f"{len(skipped) - len(reasons_of_applicable)} tests are not for this platform; the report says why")
    reasons = Counter(reasons_of_applicable).most_common()
    for why, count in reasons[:_REASONS_SHOWN]:
        click.echo(f"NOT RUN: {count} x {why}")
    if others := sum(count for _, count in reasons[_REASONS_SHOWN:]):
        click.echo(f"NOT RUN: {others} more; the report says why")
