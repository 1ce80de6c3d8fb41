"""The commands that `chaosblink` offers."""

from __future__ import annotations

import importlib
import pkgutil
import re

import click
from click.testing import CliRunner

from chaosblink import cli
from chaosblink.cli import help_page

OF_ITS_OWN = "deploy"
"""The command line behind scripts/deploy-umbrella.sh."""


def test_every_command_that_is_written_can_be_called() -> None:
    names = {module.name for module in pkgutil.iter_modules(cli.__path__)} - {OF_ITS_OWN}
    modules = [importlib.import_module(f"{cli.__name__}.{name}") for name in names]
    written = {value.name for module in modules for value in vars(module).values() if isinstance(value, click.Command)}
    assert written - {cli.main.name} == set(cli.main.commands)


def page(group, *words):
    result = CliRunner().invoke(group, [*words, "--help"], terminal_width=78, env={"FORCE_COLOR": "1"})
    assert result.exit_code == 0
    return result.output


def test_every_command_has_a_task_and_a_complete_line() -> None:
    lines = {name: line for task in help_page.TASKS.values() for name, line in task.items()}
    assert lines.keys() >= cli.main.commands.keys(), "give each command its line in chaosblink/cli/help_page.py"
    shown = page(cli.main)
    assert shown.isascii()
    assert "\x1b" not in shown
    for name in cli.main.commands:
        assert re.search(rf"^  {name} +{re.escape(lines[name])}$", shown, re.MULTILINE), name


def test_a_command_without_a_task_is_still_shown_with_its_whole_sentence() -> None:
    group, sentence = help_page.ByTask("x"), f"Do {'very ' * 20}much."
    group.add_by_task([click.Command("new", help=f"{sentence}\n\nMore.")])
    assert " ".join(page(group).split()).endswith(f"Commands: new {sentence}")


def test_the_options_of_run_are_grouped_with_the_common_ones_first() -> None:
    shown = page(cli.main, "run")
    assert re.findall(r"^(\w.*):$", shown, re.MULTILINE) == [*help_page.SUBJECTS, "Other options"]
    others = re.findall(r"^  (?:-\w, )?(--[\w-]+)", shown.partition("Other options:")[2], re.MULTILINE)
    assert others == ["--help"], "give each option its subject in chaosblink/cli/help_page.py"
