"""The help pages: commands grouped by task, and the options of `run` grouped by subject."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

import click
import cloup

from chaosblink.cli.errors import CommandLine

TASKS = {
    "Prepare this machine": {
        "doctor": "Check whether this machine can run a platform.",
        "packages": "Install the Debian packages of a local platform.",
        "completion": "Print the completion script of a shell.",
    },
    "Start and inspect a platform": {
        "up": "Bring up a platform and wait until it is healthy.",
        "status": "Show address, role and health of every server.",
        "watch": "Show roles and login success live.",
        "logs": "Print the last lines of a server's log.",
        "exec": "Run a command where a server runs.",
        "down": "Remove the platform with all its state.",
    },
    "Test it": {
        "run": "Inject faults under load and write the report.",
        "hunt": "Search every stage of a failover for races.",
        "conformance": "Test the rules that a healthy platform keeps.",
        "soak": "Send thousands of events, mails or films during kills.",
        "load": "Simulate users, or find how many the platform can serve.",
        "restore-drill": "Restore every backup and compare it with the writes.",
        "procedures": "Test the owner's commands on a cluster.",
    },
    "Break and repair it by hand": {
        "stop": "Shut a server down and keep it down.",
        "start": "Start a stopped server.",
        "switchover": "Make a leader hand over, as before maintenance.",
        "rollback": "Undo every fault that a run left behind.",
    },
    "Decide on a release": {
        "report": "Judge a run again and write its report.",
        "combine": "Join several runs into one report.",
        "compare": "Say which figures really changed between two runs.",
        "sign": "Record and sign your decision on a run.",
        "verify": "Check a run's signature and list what has changed since.",
    },
    "Use your own cluster": {
        "describe": "Print a first file for --platform from a cluster.",
        "check": "Check a file for --platform against the cluster.",
        "allow": "Allow chaos in a cluster and install the agents.",
        "fetch": "Download the run folders that are left in a cluster.",
        "disallow": "Undo all faults in a cluster and remove the agents.",
    },
}
"""Every command with its line, which fits a terminal of 80 columns. A command without one is under "Other commands"."""
SUBJECTS = {
    "Common options": ("--list", "--rounds", "--all", "--keep", "--seed"),
    "Which faults": ("--experiment", "--round", "--storm", "--weakened", "--var", "--var-file"),
    "Which platform": ("--name", "--target", "--context", "--platform"),
    "Values of a new platform": ("--values", "--set", "--set-string"),
    "What fails the run": ("--confirm", "--strict", "--slow-machine"),
    "Earlier runs": ("--baseline", "--history"),
}
"""The options of `run`. Any other is under "Other options"."""


class ByTask(cloup.SectionMixin, CommandLine):
    """A group whose help lists its commands as `TASKS` does."""

    context_class = cloup.Context

    def add_by_task(self, commands: Iterable[click.Command]) -> None:
        """Add the commands, each to the section of its task."""
        left = {str(command.name): command for command in commands}
        for task, lines in TASKS.items():
            section = cloup.Section(task)
            for name in filter(left.__contains__, lines):
                left[name].short_help = lines[name]
                self.add_command(left.pop(name), section=section)
        for command in left.values():
            command.short_help = command.get_short_help_str(limit=1000)  # its whole first sentence
            self.add_command(command)


class BySubject(cloup.Command):
    """A command whose help lists its options as `SUBJECTS` does."""

    def __init__(self, *arguments: Any, params: list[click.Parameter], **options: Any) -> None:
        by_flag: dict[str, Any] = {flag: each for each in params for flag in each.opts}
        grouped = []
        for subject, flags in SUBJECTS.items():
            group = cloup.OptionGroup(subject)
            for flag in flags:
                by_flag[flag].group = group
                grouped.append(by_flag[flag])
        super().__init__(*arguments, params=[*grouped, *(each for each in params if each not in grouped)], **options)
