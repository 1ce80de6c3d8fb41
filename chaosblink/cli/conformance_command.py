"""`chaosblink conformance`: checks the settings of servers or charts against rules, without a fault or a write.

The user names running servers with platform files or addresses, or else a Helm chart or manifests. Each cluster of
servers gets a `ConformanceReport`: the results of its rules, which say whether it is ready to fail over.

A *platform file* is the YAML that describes the user's servers, and `Parts` are its entries, one for each product. A
`Target` is those servers, opened for use. Most imports are inside functions, so that other commands start quickly.
"""

from __future__ import annotations

import datetime
import os
import shlex
import sys
import tempfile
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import replace
from itertools import pairwise
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from chaosblink.cli.options import name_option, verbose_option
from chaosblink.instances import PlatformError, raise_if_any
from chaosblink.platforms import NAME_A_FILE, Target
from chaosblink.recording import run_facts
from chaosblink.recording.rule_results import FAIL
from chaosblink.system.environment import CALLERS_ENVIRONMENT, replace_environment
from chaosblink.system.locations import RUNS_FOLDER
from chaosblink.system.state import why_unwritable

if TYPE_CHECKING:
    from chaosblink.platforms.file.platform_file import Parts
    from chaosblink.report.readiness import ConformanceReport

FROM_HELP = "Find the servers from one URL, or env:VARIABLE with one"


class _ClearsOutput(click.Command):
    """A command that first removes the earlier answer from its --output, even if another option is wrong."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        words = [part for word in args for part in (word.split("=", 1) if word.startswith("--") else [word])]
        try:
            return super().parse_args(ctx, args)
        except click.UsageError:
            _remove_results(dict(pairwise(words)).get("--output"))
            raise

    def invoke(self, ctx: click.Context) -> Any:
        _remove_results(ctx.params["output"])
        return super().invoke(ctx)


def _remove_results(folder: Path | str | None) -> None:
    if folder:
        from chaosblink.report.clusters import remove_earlier_answer

        remove_earlier_answer(Path(folder))


def _single_option(flag: str, metavar: str, text: str) -> Callable[[Any], Any]:
    """Return an option that is refused if it is repeated, because only its last value would be read."""

    def only(_context: click.Context, _option: click.Parameter, values: tuple[str, ...]) -> str | None:
        if len(values) > 1:
            raise click.UsageError(f"{flag} is given {len(values)} times: run one command for each")
        return next(iter(values), None)

    return click.option(flag, multiple=True, callback=only, metavar=metavar, help=text)


@click.command(cls=_ClearsOutput)
@name_option
@click.option("--from", "addresses", multiple=True, metavar="ADDRESS", help=f"{FROM_HELP} (repeatable).")
@click.option(
    "--platform",
    "platforms",
    multiple=True,
    type=click.Path(path_type=Path),
    metavar="FILE",
    help="YAML file that describes your servers (repeatable).",
)
@_single_option("--chart", "CHART", "Read a Helm chart: a folder, an archive, a URL or REPOSITORY/NAME.")
@click.option("-f", "--values", "files", multiple=True, metavar="FILE", help="A chart's values (repeatable).")
@click.option("--set", "sets", multiple=True, metavar="KEY=VALUE", help="A value of a chart (repeatable).")
@click.option("--set-string", "texts", multiple=True, metavar="KEY=TEXT", help="Like --set, but always text.")
@click.option("--release", metavar="NAME", help="For a chart: the release's name [default: release-name].")
@click.option("--namespace", metavar="NAME", help="For a chart or manifests: the release's namespace.")
@click.option("--chart-version", metavar="VERSION", help="For a chart in a repository [default: the newest].")
@_single_option("--manifests", "PATH", "Read rendered manifests: a file, a folder, or - for standard input.")
@click.option(
    "--rules-off",
    type=click.Path(path_type=Path),
    metavar="FILE",
    help="For a chart or manifests: a YAML file with the key rules_off.",
)
@click.option(
    "--output",
    type=click.Path(file_okay=False, path_type=Path),
    metavar="FOLDER",
    help="For your servers: the folder for the results [default: a new one in reports/conformance].",
)
@click.option(
    "--strict", is_flag=True, expose_value=False, help="Pass only if every rule was checked. This is the default."
)
@verbose_option
def conformance(
    name: str,
    platforms: tuple[Path, ...],
    addresses: tuple[str, ...],
    output: Path | None,
    **chart_options: Any,
) -> None:
    """Say whether your servers are ready to fail over. It only reads, so it is safe in production.

    Each finding says what will happen, how to fix it, and which experiment proves it.
    With --chart or --manifests, it needs no cluster, and also says whether the release will start.
    Exit code 0 for READY or CLEAN, 1 if a rule is broken or a server does not answer, 2 if it cannot tell.
    """
    reads_files = any(chart_options.values())
    if not platforms and not addresses and not reads_files:
        raise PlatformError(f"{NAME_A_FILE}; or name one server with --from ADDRESS, or a chart with --chart")
    if reads_files and (platforms or addresses):
        raise PlatformError("ask about running servers and about a chart or manifests in separate commands")
    from chaosblink.report.clusters import METRICS_FILE, ClusterReports

    folder = output or _default_reports_folder(reads_files) / f"{time.strftime('%Y%m%d-%H%M%S')}-{os.getpid()}"
    if why := why_unwritable(folder.absolute()):
        raise PlatformError(f"no report can be written to {folder}: {why}; name another folder with --output")
    if run_facts.exists(folder):
        raise PlatformError(f"{folder} holds the report of a run; name another folder with --output")
    sources: list[Path | str] = [*dict.fromkeys(platforms), *dict.fromkeys(addresses)]
    read = [each for source in sources for each in read_clusters(name, source)]
    clusters = ClusterReports(read or [_read_chart_or_manifests(**chart_options)])
    if len(clusters.every) == 1 and clusters.worst.error:
        # A monitoring job has written metrics here before, which must show the error.
        if (folder / METRICS_FILE).exists():
            clusters.write(folder)
        raise PlatformError(clusters.worst.error)
    click.echo(clusters.text())
    click.echo(f"report: {clusters.write(folder)}")
    sys.exit(clusters.exit_code)


def _default_reports_folder(reads_files: bool) -> Path:
    """Return where reports go without --output. That is never inside a chart, because Helm would pack them."""
    usual = RUNS_FOLDER.with_name("conformance")
    if reads_files and any((folder / "Chart.yaml").exists() for folder in usual.resolve().parents):
        return Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache", "chaosblink", usual.name)
    return usual


def _read_chart_or_manifests(
    chart: str | None, manifests: str | None, rules_off: Path | None, **given: Any
) -> ConformanceReport:
    from chaosblink.conformance.charts import reading

    if bool(chart) == bool(manifests):
        raise PlatformError("name either a chart with --chart, or rendered manifests with --manifests")
    off = reading.rules_off(rules_off) if rules_off else {}
    if chart:
        names = {key: given[key] for key in ("release", "namespace", "chart_version") if given[key]}
        files = tuple(map(str, given["files"]))
        return reading.read_chart(reading.Chart(chart, files, given["sets"], given["texts"], **names), off)
    if any(value for key, value in given.items() if key != "namespace"):
        raise PlatformError("manifests are already rendered; -f, --set, --release and --chart-version need --chart")
    return reading.read_manifests(str(manifests), given["namespace"] or "", off)


def read_clusters(name: str, source: Path | str) -> Iterator[ConformanceReport]:
    """Yield the readiness of each cluster in a file or behind an address. One that cannot be read has an `error`."""
    from chaosblink.discovery import from_address
    from chaosblink.report.readiness import ConformanceReport

    shown = (
        str(source) if isinstance(source, Path) else from_address.printable_address(source)
    )  # an address without its password
    option, cluster = ("--platform", source.stem) if isinstance(source, Path) else ("--from", shown)
    options = shlex.join([option, shown])
    blank = ConformanceReport(
        results=[], servers=[], options=options, began=_now(), seconds=0, cluster=cluster, source=shown
    )
    try:
        if isinstance(source, Path):
            yield _apply_rules_to(name, source, _entries_with_rules(source), {}, blank)
            return
        for discovered in from_address.find_clusters(source):
            named = replace(blank, cluster=discovered.name or shown)
            try:
                judged = _apply_rules_to(
                    name, None, from_address.validated_entries(discovered), discovered.variables, named
                )
                lone = discovered.lone_server  # the URL named one server, not a proxy or a list
                yield judged.assuming(f"the clients do not depend on {lone} alone") if lone else judged
            except PlatformError as error:
                yield replace(named, error=str(error))
            blank = replace(blank, began=_now())
    except PlatformError as error:
        yield replace(blank, error=str(error))


def _apply_rules_to(
    name: str, file: Path | None, parts: Parts, variables: Mapping[str, str], blank: ConformanceReport
) -> ConformanceReport:
    """Open the servers for reading, and fill a `blank` result in with their rules. `variables` hold their accounts."""
    from chaosblink.components import passwords
    from chaosblink.conformance.live import apply_rules
    from chaosblink.conformance.rule_outcome import NO_SERVER_ANSWERS

    with (
        _isolated_environment(variables),
        _open_read_only(name, file, parts) as (target, options),
        passwords.stop_at_first_refusal(),
    ):
        results = apply_rules(target)
        servers = [each.name for each in target.instances()]
    nothing_answers = {each.component for each in results if each.why == NO_SERVER_ANSWERS} == parts.keys()
    if nothing_answers:
        raise_if_any(f"{each.component}: {each.findings[0]}; {each.fix}" for each in results if each.status == FAIL)
    seconds = (_now() - blank.began).total_seconds()
    return replace(blank, results=results, servers=servers, options=options + blank.options, seconds=seconds)


def _now() -> datetime.datetime:
    return datetime.datetime.now().astimezone()


@contextmanager
def _isolated_environment(variables: Mapping[str, str]) -> Iterator[None]:
    """Keep one cluster's passwords and TLS settings from the next."""
    ours = dict(os.environ)
    callers = dict(CALLERS_ENVIRONMENT)  # the user's original environment, from which accounts are read
    CALLERS_ENVIRONMENT.update(variables)
    try:
        yield
    finally:
        replace_environment(ours)
        CALLERS_ENVIRONMENT.clear()
        CALLERS_ENVIRONMENT.update(callers)


def _entries_with_rules(file: Path) -> Parts:
    """Return only the entries that have rules, so that no other server or secret is touched."""
    from chaosblink import components
    from chaosblink.conformance.live import rules_of
    from chaosblink.platforms.file import platform_file
    from chaosblink.platforms.file.file_schema import RULES_OFF

    parts = platform_file.read(file, only_read=True)
    if not (kinds := [kind for kind in parts if rules_of(components.SERVER_CLASSES[kind])]):
        raise PlatformError(f"{file} describes no store, so no rule applies; add an entry")
    return platform_file.Parts({key: entry for key, entry in parts.content.items() if key in (*kinds, RULES_OFF)})


@contextmanager
def _open_read_only(name: str, file: Path | None, parts: Parts) -> Iterator[tuple[Target, str]]:
    """Yield the target, and the option that selects its Kubernetes cluster."""
    with tempfile.TemporaryDirectory(prefix="chaosblink-accounts-") as private:
        if parts.in_cluster:
            from chaosblink.platforms.kubernetes import read_only as pods  # its client is slow to import
            from chaosblink.platforms.kubernetes.api import selected_context

            with pods.open_read_only(name, parts, Path(private)) as target:
                yield target, f"--context {shlex.quote(selected_context(name))} "
        else:
            from chaosblink.platforms.hosts import read_only as hosts

            with hosts.open_read_only(file, parts, Path(private)) as target:
                yield target, ""
