"""Writes commands.md from the commands' help texts: `make reference`."""

from __future__ import annotations

import inspect
import re
from collections import Counter
from collections.abc import Iterator
from functools import cache
from pathlib import Path

import click

from chaosblink.cli import TASKS, main

PAGE = Path(__file__).with_name("commands.md")
INTRODUCTION = """\
<!-- `make reference` writes this page from the help texts. -->
# Commands

This page lists every command of `chaosblink` with its options. `chaosblink COMMAND --help` prints its whole help, \
and `chaosblink --version` the version and its commit.

Every command exits with 2 if its input cannot be used, and with 130 if it is interrupted. \
[One table](../guides/ci.md#exit-codes) \
explains the exit codes of a run. Some options have an [environment variable](environment.md).

A dagger (†) marks what comes with BlinkChamber, so the engine alone lacks it."""
ENGINE = {command.name: command for lines in TASKS.values() for command in lines}
SHARED = ("--name", "--context", "--target", "--keep", "--values", "--set", "--set-string")
"""These are explained once, in the words of `run`. So is any other option that two commands word alike."""
GUIDES = {
    "conformance": "guides/conformance.md",
    "check": "safety.md#what-check-refuses",
    "run": "guides/ci.md#exit-codes",
    "watch": "guides/maintenance.md",
    "report": "guides/sign-off.md#sign",
    "combine": "guides/ci.md#shards",
    "compare": "guides/compare.md",
    "sign": "guides/sign-off.md#sign",
    "verify": "guides/sign-off.md#verify",
    "allow": "safety.md#in-a-cluster",
    "hunt": "reference/experiments.md#a-hunt-on-a-local-blinkchamber",
}
"""The pages that say what these commands' help says after its first paragraph."""


def markdown(text: str) -> str:
    """Return a help text on one line, with its options as code."""
    text = re.sub(r"\bx>=", "at least ", text).replace("*", r"\*")
    literal = r"`[^`]*`|(?<![\w-])--[a-z][a-z-]*|[\w-]*<\w+>"
    return re.sub(literal, lambda found: f"`{found[0].strip('`')}`", " ".join(text.split()))


def table(head: str, rows: list[tuple[str, str]]) -> str:
    """Return a table of names and their meanings."""
    lines = (" | ".join(cell.replace("|", r"\|") for cell in row) for row in rows)
    return "\n".join((f"| {head} | meaning |", "|---|---|", *(f"| {line} |" for line in lines)))


def options(name: str) -> dict[str, tuple[str, str]]:
    """Return the row of each visible option of a command, by its long flag."""
    command = main.commands[name]
    in_engine = {flag for each in ENGINE.get(name, command).params for flag in each.opts}
    return {
        max(each.opts, key=len): (f"`{record[0]}`{'' if each.opts[0] in in_engine else ' †'}", markdown(record[1]))
        for each in command.params
        if isinstance(each, click.Option) and (record := each.get_help_record(click.Context(command)))
    }


@cache
def shared() -> dict[str, tuple[str, str]]:
    """Return the rows of the options that are explained once."""
    rows = Counter(each for name in main.commands for each in options(name).items())
    return dict(each for each, count in rows.items() if count > 1) | {flag: options("run")[flag] for flag in SHARED}


def section(name: str) -> Iterator[str]:
    """Yield the blocks about one command."""
    command = main.commands[name]
    context = click.Context(command, **main.context_settings)  # a command keeps the help option of its first context
    yield f"### {name}"
    if arguments := command.collect_usage_pieces(context)[1:]:
        yield f"`chaosblink {name} [OPTIONS] {' '.join(arguments)}`"
    purpose = inspect.cleandoc(command.help or "").partition("\n\n")[0]
    yield markdown(f"{purpose} [Details](../{GUIDES[name]})." if name in GUIDES else purpose)
    common = [flag for flag, row in options(name).items() if flag in SHARED or shared().get(flag) == row]
    if own := [row for flag, row in options(name).items() if flag not in common]:
        yield table("option", own)
    if common:
        yield f"[Shared options](#shared-options): {', '.join(f'`{flag}`' for flag in common)}."
    if command.epilog:
        yield markdown(command.epilog)


def page() -> str:
    """Return the whole page."""
    tasks = main.lines()
    links = {name: f"[`{name}`](#{name}){'' if name in ENGINE else '†'}" for name in main.commands}
    overview = [f"- {markdown(task)}: {', '.join(links[name] for name in lines)}" for task, lines in tasks.items()]
    blocks = [INTRODUCTION, "\n".join(overview), "## Shared options", table("option", sorted(shared().values()))]
    for task, lines in tasks.items():
        blocks += [f"## {markdown(task)}", *(block for name in lines for block in section(name))]
    return "\n\n".join(blocks) + "\n"


if __name__ == "__main__":
    PAGE.write_text(page(), encoding="utf-8")
