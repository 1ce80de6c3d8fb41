"""The command `combine`, which makes one run of the folders of several."""

from __future__ import annotations

import shutil
import sys
from pathlib import Path

import click

from chaosblink.cli.options import clear_errors
from chaosblink.cli.signoff_commands import earlier_options
from chaosblink.instances import PlatformError


@click.command()
@click.argument(
    "folders",
    nargs=-1,
    required=True,
    metavar="FOLDER...",
    type=click.Path(exists=True, file_okay=False, path_type=Path),
)
@click.option(
    "--expect",
    multiple=True,
    metavar="NAME",
    help="An experiment, or `conformance`, that fails the run if no folder has it (repeatable).",
)
@click.option(
    "--into", type=click.Path(path_type=Path), metavar="FOLDER", help="A new folder [default: in reports/runs]."
)
@earlier_options
@clear_errors
def combine(
    folders: tuple[Path, ...], expect: tuple[str, ...], into: Path | None, baseline: Path | None, history: Path | None
) -> None:
    """Combine runs of different experiments into one run with one report, which can be signed.

    The runs must have the same commit, target, values, server versions and promises. Their folders are not changed.
    Name all experiments with --expect, so that a folder that is missing cannot go unnoticed.
    Exit code 0 when every promise was kept, 1 when one was broken or could not be judged, 2 when the runs do not fit.
    """
    from chaosblink import text_files
    from chaosblink.report import combining
    from chaosblink.report.earlier import Earlier
    from chaosblink.report.publish import kept, print_table, publish

    if wrong := [name for name in expect if not combining.is_name(name)]:
        raise PlatformError(f"--expect {wrong[0]!r}: give an experiment's name, as `chaosblink run --list` shows it")
    earlier, shards = Earlier.named(baseline, history), combining.read_shards(folders)
    absent = combining.missing(shards, expect)
    run = _new_folder(into, folders, shards[0].run.target)
    try:
        combining.write(shards, absent, run)
        page = publish(run, earlier)
    except BaseException as error:
        shutil.rmtree(run, ignore_errors=True)  # a part of the recordings could pass for the whole
        if isinstance(error, OSError):
            raise text_files.FileError(f"{run} cannot be made: {error}; check permissions and disk space") from None
        raise
    print_table(run)
    if absent:
        click.echo(f"no folder has {', '.join(absent)}")
    click.echo(f"report: {page}")
    sys.exit(earlier.exit_code(run) if kept(run) else 1)


def _new_folder(into: Path | None, inputs: tuple[Path, ...], target: str) -> Path:
    from chaosblink import text_files
    from chaosblink.runs import run_folder

    place = into or run_folder.parent()
    if inside := [folder for folder in inputs if place.resolve().is_relative_to(folder.resolve())]:
        raise PlatformError(f"{place} would change {inside[0]}: name a folder outside it with --into")
    if not into:
        return run_folder.place(f"{'local' if target == 'local' else 'kubernetes'}-combined")
    try:
        into.mkdir(parents=True)
    except FileExistsError:
        raise PlatformError(f"{into} exists: name a new folder") from None
    except OSError as error:
        raise text_files.unwritten(into, error) from None
    return into
