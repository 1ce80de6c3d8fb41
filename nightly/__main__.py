"""The command behind `make nightly` (docs/guides/nightly.md).

A night consists of parts, such as the default experiments or the long tests, and a part consists of steps. Each step
stores how it ended, so an interrupted night goes on where it stopped. A shard is one machine's share of the steps.
"""

from __future__ import annotations

import re
import shutil
import signal
import sys
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

import click

from blinkchamber.cli.options import values_options
from chaosblink.cli.options import one_line_errors_for
from chaosblink.instances import PlatformError
from chaosblink.judgement.deciding import known
from chaosblink.recording.files import PAGE
from chaosblink.runs.rates import MAX_LOAD
from chaosblink.system import subject, terminal, text_files
from chaosblink.system.digests import slow_digest
from chaosblink.system.interrupts import interrupts_ignored
from chaosblink.system.locations import ROOT
from chaosblink.system.ownership import give_back_at_exit
from nightly import baselines, nights, page, parts, results, steps
from nightly.nights import Night
from nightly.parts import PARTS, Experiments, Part, Size, Step

_ROUND_MB = 7
"""The disk space for a round's recording and for its copy in the combined run."""
_POSITIVE = click.IntRange(1)


@click.command()
@click.argument("words", nargs=-1, metavar="[PART]...")
@click.option("--list", "listing", is_flag=True, help="List the parts and their groups.")
@click.option("--rounds", type=_POSITIVE, default=parts.ROUNDS, show_default=True, help="The gate's rounds.")
@click.option("--only", multiple=True, metavar="EXPERIMENT", help="Leave out all other experiments (repeatable).")
@click.option(
    "--load",
    type=click.IntRange(parts.LOAD, MAX_LOAD),
    default=parts.LOAD,
    show_default=True,
    help="The gate's requests a second.",
)
@click.option(
    "--gate-zitadel", default="", metavar="PROGRAM", help="Run only the gate on ZITADEL: `release` or a path."
)
@click.option("--known", metavar="FILE", help="A list of known failures [default: reports/known.yaml, if it exists].")
@click.option("--steps", type=_POSITIVE, metavar="N", help="Stop after N steps; the same command goes on from there.")
@click.option("--new", is_flag=True, help="Begin a new night even if the last one was interrupted.")
@click.option(
    "--folder",
    "home",
    type=click.Path(file_okay=False, resolve_path=True, path_type=Path),
    default=nights.NIGHTS,
    help="Where the nights are kept [default: reports/nights].",
)
@click.option("--night", "name", metavar="NAME", help="Begin the night of this name, or add to it.")
@click.option("--shard", type=(_POSITIVE, _POSITIVE), metavar="NUMBER COUNT", help="Run one share of --night's steps.")
@click.option("--page-only", is_flag=True, help="Run nothing, and judge the steps that --night has.")
@click.option("--prune", type=_POSITIVE, metavar="N", help="Run nothing, and remove old nights except the last N.")
@one_line_errors_for("nightly", "the same command goes on from here")
@values_options
def main(words: tuple[str, ...], home: Path, **options: Any) -> None:
    """Run these parts or groups of a night [default: platform], and write one page.

    Exit code 0 if every part passed, 1 if one failed, and otherwise 2 if one is incomplete.
    """
    if options["listing"]:
        click.echo("\n".join(f"{each.group or each.question:10}{each.name:18}{each.title}" for each in PARTS.values()))
        return
    _check_options(options)
    listed = options["known"] or (str(nights.KNOWN) if nights.KNOWN.exists() else "[]")
    options["known"] = known.as_argument(known.read(listed))
    _pass_on_signals()
    give_back_at_exit(ROOT)
    size = Size(options["rounds"], options["load"], tuple(sorted({*options["only"]})), options["gate_zitadel"])
    chosen = parts.named(words or [parts.PLATFORM], size)
    try:
        with nights.locked(home):
            if options["prune"]:
                click.echo("\n".join(baselines.prune(home, options["prune"])) or "there is no older night")
                return
            night = _night(home, chosen, size, options)
            if options["shard"]:
                sys.exit(_shard(night, chosen, *options["shard"]))
            sys.exit(_run_and_judge(night, chosen, 0 if options["page_only"] else options["steps"]))
    except OSError as error:
        raise text_files.write_error(error.filename or home, error) from None


def _check_options(options: dict[str, Any]) -> None:
    name, shard = options["name"], options["shard"]
    modes = [f"--{each.replace('_', '-')}" for each in ("new", "shard", "page_only", "prune") if options[each]]
    if len(modes) > 1 or (name and modes in (["--new"], ["--prune"])):
        raise PlatformError(f"{' and '.join([*modes, '--night'][:2])} do not go together: leave out one of them")
    if options["steps"] and modes not in ([], ["--new"]):
        raise PlatformError(f"--steps and {modes[0]} do not go together: leave out one of them")
    if name is not None and not re.fullmatch(r"\w[\w.-]*", name):
        raise PlatformError(f"--night {name!r}: give a name of letters, digits and dashes, and any path with --folder")
    if (shard or options["page_only"]) and not name:
        raise PlatformError(f"{modes[0]} needs the night's name: add --night NAME")
    if shard and shard[0] > shard[1]:
        raise PlatformError(f"there is no shard {shard[0]} of {shard[1]}: count from 1 to {shard[1]}")


def _pass_on_signals() -> None:
    """Treat a closed terminal as Ctrl-C, and keep the steps of a background job from ignoring Ctrl-C."""
    interrupt = signal.getsignal(signal.SIGTERM)
    signal.signal(signal.SIGINT, interrupt)
    if signal.getsignal(signal.SIGHUP) != signal.SIG_IGN:  # as under nohup
        signal.signal(signal.SIGHUP, interrupt)


def _values() -> list[str]:
    """Return this command's options for the chart."""
    given = click.get_current_context().params
    flags = {"--values": map(Path.resolve, given["files"]), "--set": given["sets"], "--set-string": given["texts"]}
    return [f"{flag}={each}" for flag, own in flags.items() for each in own]


def _night(home: Path, chosen: list[Part], size: Size, options: dict[str, Any]) -> Night:
    """Return the night that the options mean: the named one, the last interrupted one, or a new one."""
    commit, new_files = nights.code()
    values = repr(options["overrides"])
    digest = slow_digest(values, commit)
    tested, names = (
        nights.Tested(commit, subject.current_subject(), size, digest, new_files),
        [part.name for part in chosen],
    )
    if options["page_only"] and (night := nights.ended(home / options["name"], tested, names, values)):
        return night
    if not (options["new"] or options["name"]) and (night := nights.unfinished(home, tested, names)):
        click.echo(f"going on with the interrupted night {night.folder}")
    else:
        night = nights.opened(home, options["name"], tested, names)
    if options["page_only"]:
        results.reopen(night, chosen)
    return replace(nights.with_known(night, options["known"]), overrides=options["overrides"])


def _steps(night: Night, part: Part) -> list[tuple[Path, Step]]:
    """Return each step of a part with its folder."""
    listed = [f"--known={night.plan.known}"] if isinstance(part, Experiments) and night.plan.known != "[]" else []
    planned = enumerate(part.steps(night.size, [*_values(), *listed]), 1)
    return [(results.step_folder(night, part, number), step) for number, step in planned]


def _run(night: Night, part: Part, planned: Sequence[tuple[Path, Step]]) -> None:
    for folder, step in planned:
        if steps.is_due(part, folder):
            rounds = f" {page.took(step.planned_s)} of planned rounds" if step.planned_s else ""
            click.echo(f"{part.name}: running{rounds}, see {folder / steps.LOG}")
            steps.run(part, step, folder, night.plan.tested)


def _check_room(night: Night, chosen: list[Part]) -> None:
    due = [step for part in chosen for folder, step in _steps(night, part) if not (folder / steps.ENDED).exists()]
    needed, free = _ROUND_MB * sum(step.rounds for step in due), shutil.disk_usage(night.folder).free / 1e6
    if free < needed:
        raise PlatformError(f"this night needs about {needed} MB, but {free:.0f} are free: make room, as with --prune")


def _shard(night: Night, chosen: list[Part], number: int, count: int) -> int:
    """Run a share of each part's steps, and return 0 if all succeeded."""
    ends = []
    for part in chosen:
        own = _steps(night, part)[number - 1 :: count]
        _run(night, part, own)
        ends += [nights.read(folder / steps.ENDED, steps.Ended) for folder, _ in own]
    failed = [each.said for each in ends if each and each.code != 0]
    click.echo("\n".join(failed) if failed else "every step of this shard passed")
    return 1 if failed else 0


def _run_and_judge(night: Night, chosen: list[Part], most_steps: int | None) -> int:
    """Run the steps that are due, and judge each part. The page is kept up to date, in case the night is killed."""
    judged: dict[str, results.Result] = {}

    def publish() -> page.Summary:
        every = night.plan.parts
        return page.write(night, {name: judged.get(name) or results.so_far(night, PARTS[name]) for name in every})

    due = [folder for part in chosen for folder, _ in _steps(night, part) if steps.is_due(part, folder)]
    due_now = due[:most_steps]
    if due_now:
        _check_room(night, chosen)
    try:
        for part in chosen:
            publish()
            planned = dict(_steps(night, part))
            for folder in (each for each in due_now if each in planned):
                _run(night, part, [(folder, planned[folder])])
                publish()
            if most_steps and planned.keys() & due[most_steps:]:
                click.echo(
                    f"stopped with {len(due) - most_steps} of the steps left: the same command goes on from here"
                )
                break
            result = judged[part.name] = results.concluded(night, part)
            click.echo(
                "\n  ".join([f"{part.name}: {result.word} ({page.took(result.seconds)})", *page.details(result)])
            )
    finally:
        with interrupts_ignored():
            summary = publish()
        click.echo(f"\n{summary.result}: {summary.about}")
        click.echo("\n".join("\n  ".join([f"{each.question} {each.answer}", *each.tested]) for each in summary.answers))
        click.echo(f"page: {night.folder / PAGE}")
    return summary.exit_code


if __name__ == "__main__":
    terminal.use_utf8()
    main(prog_name="nightly")
