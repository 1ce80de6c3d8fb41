"""`chaosblink set-up`: the accounts and the platform file for servers that are already installed in a cluster."""

from __future__ import annotations

import re
import sys
from functools import partial
from pathlib import Path

import click

from chaosblink.cli.options import context_option
from chaosblink.instances import PlatformError
from chaosblink.platforms.interface import DEFAULT_NAME


@click.command("set-up")
@context_option
@click.option("--namespace", "-n", required=True, metavar="NAME", help="The namespace of the servers.")
@click.option(
    "--platform",
    "file",
    type=click.Path(path_type=Path),
    metavar="FILE",
    help="Keys of a platform file that replace the guessed ones.",
)
@click.option("--yes", is_flag=True, help="Create the listed accounts without asking.")
def set_up(namespace: str, file: Path | None, yes: bool) -> None:
    """Create the test accounts for the servers of a namespace, and print their platform file.

    It lists what it will create in ZITADEL and Vault, and asks first. It never initialises or unseals a Vault.
    """
    from blinkchamber.own_chart.set_up import ServerSetUp, as_yaml, read_corrections
    from chaosblink.platforms.kubernetes.api import connect

    if not re.fullmatch("[a-z0-9][a-z0-9-]{0,62}", namespace):
        raise PlatformError("--namespace takes a name of lower-case letters, digits and dashes")
    tell = partial(click.echo, err=True)  # standard output is for the platform file
    corrections = read_corrections(file)
    api = connect(DEFAULT_NAME)
    servers = ServerSetUp(api, namespace, corrections, tell, own_cluster=False)
    if changes := servers.planned_changes():
        tell("\n".join([f"This creates in cluster {api.cluster}:", *(f"  {line}" for line in changes)]))
        if not yes and not (sys.stdin.isatty() and click.confirm("Create these?", err=True)):
            raise PlatformError("nothing was changed; --yes creates these")
    click.echo(as_yaml(servers.create_accounts_and_describe()), nl=False)
