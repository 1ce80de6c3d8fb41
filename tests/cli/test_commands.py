"""The commands that `chaosblink` offers."""

from __future__ import annotations

import importlib
import pkgutil
import re

import click
import pytest
from click.testing import CliRunner

from blinkchamber import cli as own_cli
from chaosblink import REINSTALL, cli
from chaosblink.cli import help_page
from chaosblink.system import plugins

OF_ITS_OWN = "deploy"
"""The command line behind scripts/deploy-umbrella.sh."""


def test_every_command_that_is_written_can_be_called() -> None:
    found = [
        f"{each.__name__}.{module.name}" for each in (cli, own_cli) for module in pkgutil.iter_modules(each.__path__)
    ]
    modules = [importlib.import_module(name) for name in found if not name.endswith(f".{OF_ITS_OWN}")]
    written = {value.name for module in modules for value in vars(module).values() if isinstance(value, click.Command)}
    assert written - {cli.main.name} == set(cli.main.commands)


def page(group, *words):
    result = CliRunner().invoke(group, [*words, "--help"], terminal_width=78, env={"FORCE_COLOR": "1"})
    assert result.exit_code == 0
    return result.output


def test_every_command_has_a_task_and_a_complete_line() -> None:
    lines = {name: line for task in cli.main.lines().values() for name, line in task.items()}
    assert lines.keys() == cli.main.commands.keys()
    assert help_page._OTHER_COMMANDS not in cli.main.lines(), "give each command its task and its line"
    shown = page(cli.main)
    assert shown.isascii()
    assert "\x1b" not in shown
    for name in cli.main.commands:
        assert re.search(rf"^  {name} +{re.escape(lines[name])}$", shown, re.MULTILINE), name


def test_the_options_of_run_are_grouped_with_the_common_ones_first() -> None:
    shown = page(cli.main, "run")
    assert re.findall(r"^(\w.*):$", shown, re.MULTILINE) == [
        *help_page.RUN_OPTION_GROUPS,
        "Suites in the same report",
        "Your own chart",
        "Values of a new platform",
        "Other options",
    ]
    others = re.findall(r"^  (?:-\w, )?(--[\w-]+)", shown.partition("Other options:")[2], re.MULTILINE)
    assert others == ["--help"], "give each option its subject in chaosblink/cli/help_page.py"


def test_a_command_without_a_task_is_still_shown_with_its_whole_sentence(monkeypatch: pytest.MonkeyPatch) -> None:
    sentence = f"Do {'very ' * 20}much."
    monkeypatch.setattr(plugins, "load_all", lambda _: {"mine": click.Command("new", help=f"{sentence}\n\nMore.")})
    assert " ".join(page(help_page.GroupListedByTask("x", tasks={})).split()).endswith(
        f"Other commands: new {sentence}"
    )


def test_a_command_of_another_package_takes_the_place_of_the_engines(monkeypatch: pytest.MonkeyPatch) -> None:
    theirs = click.Command("check", callback=lambda: click.echo("theirs"))
    monkeypatch.setattr(plugins, "load_all", lambda _: {"mine": theirs})
    group = help_page.GroupListedByTask("x", tasks=cli.TASKS)
    assert CliRunner().invoke(group, ["check"]).output == "theirs\n"
    assert help_page._OTHER_COMMANDS not in page(group)


@pytest.mark.parametrize("words", [["--help"], ["up"], ["run"]])
def test_an_installation_without_entry_points_is_told_to_reinstall(monkeypatch: pytest.MonkeyPatch, words) -> None:
    monkeypatch.setattr(plugins, "distributions", list)
    monkeypatch.setattr(plugins, "_entry_points", plugins._entry_points.__wrapped__)
    monkeypatch.setattr(plugins, "_by_name", plugins._by_name.__wrapped__)
    result = CliRunner().invoke(help_page.GroupListedByTask("x", tasks=cli.TASKS), words)
    assert (result.exit_code, result.output) == (2, f"chaosblink: {REINSTALL}\n")
