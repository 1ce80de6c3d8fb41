"""Commands for a cluster (`allow`, `disallow`, `describe`, `check`, `fetch`) and for this machine (`packages`)."""

from __future__ import annotations

import os
import shutil
import sys
from pathlib import Path

import click

from blinkchamber.locations import SCRIPTS
from chaosblink.cli.options import clear_errors, name_option, platform_option, progress
from chaosblink.platforms import TARGET, PlatformError, open_target


@click.command()
@name_option
@click.option("--image", default="", help="The suite's image [default: images.suite of the release's values].")
@click.option("--nightly", default="", metavar="SCHEDULE", help='Also run the suites from a CronJob ("0 2 * * *").')
@platform_option
@click.option(
    "--pull-secret", default="", metavar="NAMESPACE/NAME", help="With --platform: a Secret to pull the image."
)
@click.option(
    "--also",
    multiple=True,
    type=click.Choice(["pod-delete", "drain", "hand-over"]),
    help="With --platform: also grant the rights for these faults (repeatable).",
)
@click.option("--yes", is_flag=True, help="With --platform: grant the listed rights without asking.")
@clear_errors
def allow(
    name: str, image: str, nightly: str, file: Path | None, yes: bool, pull_secret: str = "", also: tuple[str, ...] = ()
) -> None:
    """Allow chaos in a cluster: label the platform's namespaces, install the agents and what a run needs.

    An agent has root's rights on its node. It acts only on pods of labelled namespaces, only for the run that holds the
    cluster's lease, and undoes everything when that run is lost. With --platform, it lists all rights and asks first.
    """
    from blinkchamber.cluster import values
    from chaosblink.platforms import platform_file
    from chaosblink.platforms.kubernetes import allowing, described_rights
    from chaosblink.platforms.kubernetes.api import connect

    if (pull_secret or also) and not file:
        raise PlatformError(f"{'--also' if also else '--pull-secret'} needs --platform")
    api = connect(name)
    if file:
        parts = platform_file.read(file)
        if nightly or not image:
            raise PlatformError("--platform needs --image with the suite's image, and has no --nightly")
        objects = described_rights.needed(api, parts, image, pull_secret, also)
        click.echo("\n".join(described_rights.listed(objects)))
        if not yes and not (sys.stdin.isatty() and click.confirm("Grant these rights?")):
            raise PlatformError("nothing was changed; --yes grants these rights")
        described_rights.grant(api, objects)
        click.echo(f"chaos is allowed in cluster {api.cluster}; `chaosblink disallow` revokes it")
        return
    chosen = image or values.suite_image(values.of_release(api))
    allowing.allow(api, chosen, allowing.command_options(name), nightly, progress())


@click.command()
@name_option
@clear_errors
def disallow(name: str) -> None:
    """Undo all faults in a cluster, then remove the agents, accounts and labels."""
    from chaosblink.platforms.kubernetes.allowing import disallow as shut_out
    from chaosblink.platforms.kubernetes.api import connect
    from chaosblink.platforms.kubernetes.described_rights import revoke

    api = connect(name)
    revoke(api)
    shut_out(api, progress())


@click.command()
@name_option
@click.option("--own", is_flag=True, help="Print the description of the BlinkChamber there [default for a local one].")
@clear_errors
def describe(name: str, own: bool = False) -> None:
    """Print a first file for --platform with the PostgreSQL, Redis, Vault and identity servers of a cluster.

    It changes nothing and needs the right to list pods and services in all namespaces. If it may also list Secrets and
    EndpointSlices, it guesses less. It prints the names and keys of Secrets, never their values.
    """
    from blinkchamber.chart import description
    from blinkchamber.local.target import standing
    from chaosblink.platforms.kubernetes.api import connect
    from chaosblink.platforms.kubernetes.inventory import described

    own = own or (os.environ.get(TARGET, "local") == "local" and name in standing())
    click.echo(description.printed(open_target(name)) if own else described(connect(name)))


@click.command()
@name_option
@platform_option
@clear_errors
def check(name: str, file: Path | None) -> None:
    """Try a platform file without any fault, as every run does first.

    Every server must answer, writes must reach the leader, and the scratch data must be removable. Each problem gets
    one line with its remedy (exit code 2). The clients run in the cluster, so `chaosblink allow` comes first.
    """
    if not file:
        raise PlatformError("name the file with --platform FILE; `chaosblink describe` prints a first one")
    from chaosblink.runs import from_file

    sys.exit(from_file.check(name, file, progress()))


@click.command()
@name_option
@click.option("--image", default="", help="The suite's image [default: images.suite of the release's values].")
@clear_errors
def fetch(name: str, image: str) -> None:
    """Download all run folders left in a cluster: of nightly runs, and of runs whose command was interrupted."""
    from blinkchamber.cluster import values
    from chaosblink.platforms.kubernetes.api import connect
    from chaosblink.runs import jobs

    api = connect(name)
    jobs.fetch(api, image or values.suite_image(values.of_release(api)), "", progress())


@click.command()
@click.option("--kind", is_flag=True, help="Also install what a kind cluster needs.")
@click.option("--remove", is_flag=True, help="Remove what this command installed, unless it is in use now.")
@click.option("--dry-run", is_flag=True, help="List the packages and change nothing.")
@clear_errors
def packages(kind: bool, remove: bool, dry_run: bool) -> None:
    """Install the Debian packages that a local platform needs.

    Their services are neither started nor enabled. If apt would have to remove or downgrade a package, the command
    names it and changes nothing (exit code 2).
    """
    if kind and remove:
        raise PlatformError("--remove removes everything that was installed here: leave out --kind")
    if not shutil.which("bash"):
        raise PlatformError("bash is missing: a local platform needs Debian 12 or 13")
    options = [f"--{name}" for name, given in (("kind", kind), ("remove", remove), ("dry-run", dry_run)) if given]
    sys.stdout.flush()
    os.execvp("bash", ["bash", str(SCRIPTS / "install-packages.sh"), *options])
