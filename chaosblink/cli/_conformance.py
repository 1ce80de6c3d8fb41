"""`chaosblink conformance`: applies the rules to the servers of a platform file, without a fault or a write."""

from __future__ import annotations

import datetime
import os
import shlex
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING

import click

from chaosblink.cli.options import name_option, platform_option, verbose_option
from chaosblink.instances import PlatformError, refuse
from chaosblink.judgement.rule_results import FAIL
from chaosblink.locations import RUNS
from chaosblink.platforms import NAME_A_FILE, Target
from chaosblink.state import unwritable

if TYPE_CHECKING:
    from chaosblink.platforms.platform_file import Parts


@click.command()
@name_option
@platform_option
@click.option(
    "--output",
    type=click.Path(file_okay=False, path_type=Path),
    metavar="FOLDER",
    help="With --platform: the folder for the page, JUnit and JSON [default: a new one in reports/conformance].",
)
@click.option("--strict", is_flag=True, help="With --platform: also fail if a rule could not be checked.")
@verbose_option
def conformance(name: str, file: Path | None, output: Path | None, strict: bool) -> None:
    """Say whether the servers of a platform file are ready to fail over. It only reads, so it is safe in production.

    Each finding says what will happen, how to fix it, and which experiment proves it.
    Exit code 0 when no rule is broken, 1 when one is or a server does not answer, 2 when nothing could be read.
    """
    if not file:
        raise PlatformError(NAME_A_FILE)
    from chaosblink.components.conformance import NO_ANSWER, apply_rules
    from chaosblink.report._readiness import Readiness

    began, now = time.monotonic(), datetime.datetime.now().astimezone()
    parts, folder = _with_rules(file), output or RUNS.with_name("conformance") / f"{now:%Y%m%d-%H%M%S}-{os.getpid()}"
    if why := unwritable(folder.absolute()):
        raise PlatformError(f"no report can be written to {folder}: {why}; name another folder with --output")
    if (folder / "run.json").exists():
        raise PlatformError(f"{folder} holds the report of a run; name another folder with --output")
    with _opened(name, file, parts) as (target, options):
        results, servers = apply_rules(target), [each.name for each in target.instances()]
    if {each.component for each in results if each.why == NO_ANSWER} == parts.keys():
        refuse(
            f"{each.component}: {each.why.partition('); ')[0].removesuffix(')')}); {each.fix}"
            for each in results
            if each.status == FAIL
        )
    readiness = Readiness(results, servers, shlex.join(options), now, time.monotonic() - began, strict)
    click.echo(readiness.text())
    click.echo(f"report: {readiness.write(folder)}")
    sys.exit(readiness.exit_code)


def _with_rules(file: Path) -> Parts:
    """Return only the entries that have rules, so that no other server or secret is touched."""
    from chaosblink import components
    from chaosblink.components.conformance import RULES_OFF, rules_of
    from chaosblink.platforms import platform_file

    parts = platform_file.read(file)
    if not (kinds := [kind for kind in parts if rules_of(components.KNOWN[kind])]):
        raise PlatformError(f"{file} describes no store, so no rule applies; add an entry")
    return platform_file.Parts({key: entry for key, entry in parts.content.items() if key in (*kinds, RULES_OFF)})


@contextmanager
def _opened(name: str, file: Path, parts: Parts) -> Iterator[tuple[Target, list[str]]]:
    """Yield the target, and the options that select it for another command."""
    with tempfile.TemporaryDirectory(prefix="chaosblink-accounts-") as private:
        if parts.in_cluster:
            from chaosblink.platforms.kubernetes import _read_only as pods  # its client is slow to import
            from chaosblink.platforms.kubernetes.api import context_of

            with pods.opened(name, parts, Path(private)) as target:
                yield target, ["--context", context_of(name), "--platform", str(file)]
        else:
            from chaosblink.platforms.hosts import _read_only as hosts

            with hosts.opened(file, parts, Path(private)) as target:
                yield target, ["--platform", str(file)]
