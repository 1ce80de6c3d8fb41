"""The commands of scripts/deploy-umbrella.sh. They import late, so that the help appears quickly."""

from __future__ import annotations

import os
import sys
from pathlib import Path

import click

from blinkchamber.chart.chart_names import KIND_PREFIX, is_kind_context, kind_cluster_name, kind_images_file
from blinkchamber.cli.options import values_options
from blinkchamber.locations import SCRIPTS
from chaosblink.cli.errors import OneLineErrorGroup
from chaosblink.cli.options import Duration, one_line_errors_for, progress_printer, set_env_during_command
from chaosblink.instances import PlatformError
from chaosblink.platforms import TARGET_VARIABLE
from chaosblink.system.terminal import use_utf8

DEFAULT_CONTEXT = "kind-blinkchamber"
"""The cluster of scripts/create-kind-cluster.sh. Any other must be named."""


clear_errors = one_line_errors_for("deploy-umbrella", "`status` shows what is left")


def _context(_command: click.Context, _option: click.Parameter, given: str | None) -> str:
    from blinkchamber.lifecycle.cluster_life import kind_cluster_owner

    if given is not None:
        return given
    name = os.environ.get("CHAOSBLINK_PLATFORM") or kind_cluster_name(DEFAULT_CONTEXT)
    try:
        kind_cluster_owner(name)  # raises if a cluster of this name exists, but is not ours
    except PlatformError as error:
        why = str(error).partition(": choose another name")[0]  # that advice is meant for `chaosblink up`
        raise PlatformError(f"{why}; to use it all the same, add --context {KIND_PREFIX}{name}") from None
    return KIND_PREFIX + name


context_option = click.option(
    "--context", callback=_context, help=f"Which cluster [default: {DEFAULT_CONTEXT}, if BlinkChaos created it]."
)
images_option = click.option(
    "--images", type=click.Path(path_type=Path), help="File with a name=repository:tag line per image."
)
within_option = click.option(
    "--within", default="10m", type=Duration(whole=True), show_default=True, help="Time until everything is ready."
)


@click.group(cls=OneLineErrorGroup, guard=clear_errors, context_settings={"help_option_names": ["-h", "--help"]})
def main() -> None:
    """Deploy BlinkChamber on a Kubernetes cluster, or remove it."""
    use_utf8()
    set_env_during_command(click.get_current_context(), TARGET_VARIABLE, "kubernetes")  # values are checked for it


@main.command()
@context_option
@images_option
@within_option
@click.option("--upstream", is_flag=True, help="Install the products of platform/upstream instead of their stand-ins.")
@click.option("--allow-chaos", is_flag=True, help="Allow chaos there (a kind cluster always allows it).")
@values_options
def install(
    context: str, overrides: tuple[str, ...], images: Path | None, within: int, upstream: bool, allow_chaos: bool
) -> None:
    """Install the platform and wait until every pod is ready."""
    from blinkchamber.cluster import upstream as products
    from blinkchamber.cluster.release import Release
    from blinkchamber.cluster.release_values import values_for_release

    say = progress_printer()
    if upstream:
        overrides = ("upstream.enabled=true", *overrides)
    chosen = values_for_release(context, overrides, images or kind_images_file(context))
    products.install(Release(context, say), chosen, allow_chaos, within, say)


@main.command()
@context_option
@images_option
@within_option
@values_options
def upgrade(context: str, overrides: tuple[str, ...], images: Path | None, within: int) -> None:
    """Change values or images; all values given before stay, and so do TLS and the kinds of passwords."""
    from blinkchamber.cluster.release import Release
    from blinkchamber.cluster.release_values import values_for_release

    chosen = values_for_release(context, overrides, images or kind_images_file(context), upgrade=True)
    Release(context, progress_printer()).upgrade(chosen, within)


@main.command()
@context_option
@within_option
@values_options
def fit(context: str, overrides: tuple[str, ...], within: int) -> None:
    """Remove the optional parts of a kind cluster that this machine cannot carry under load.

    A part stays if the given values enable it. No other value is changed, and all volumes are kept.
    """
    from blinkchamber.chart.capacity import OPTIONAL_PARTS, size_with_all_parts
    from blinkchamber.chart.chart_values import with_chart_defaults
    from blinkchamber.chart.machine_resources import this_machine
    from blinkchamber.cluster.release import Release
    from blinkchamber.cluster.release_values import KIND, values_for_release
    from blinkchamber.components.identity import runs_real_zitadel

    if not is_kind_context(context):
        raise PlatformError(f"{context} is not a kind cluster; remove a part with: upgrade --set PART.enabled=false")
    say = progress_printer()
    release = Release(context, say)
    deployed = with_chart_defaults(release.chosen_values())
    # A new installation gets only the parts that fit.
    wanted = with_chart_defaults(values_for_release(context, overrides, None))
    parts_to_remove = [part for part in OPTIONAL_PARTS if deployed[part]["enabled"] and not wanted[part]["enabled"]]
    if not parts_to_remove:
        say("every deployed part stays")
        return
    needed = size_with_all_parts(KIND, runs_real_zitadel(deployed))
    say(
        f"removing {', '.join(parts_to_remove)} for the timed rounds: "
        f"the complete stack needs {needed.cores:g} cores under load, and this machine has {this_machine().cores:g}"
    )
    release.upgrade({part: {"enabled": False} for part in parts_to_remove}, within)


@main.command()
@context_option
@click.option("--revision", type=int, help="Which one (default: the previous).")
@within_option
def rollback(context: str, revision: int | None, within: int) -> None:
    """Return to an earlier revision."""
    from blinkchamber.cluster.release import Release

    Release(context, progress_printer()).rollback(revision, within)


@main.command()
@context_option
@click.option("--purge", is_flag=True, help="Also remove the namespaces that it created, with their volumes.")
def uninstall(context: str, purge: bool) -> None:
    """Remove the platform; without --purge the next installation finds its data again."""
    from blinkchamber.cluster import upstream as products
    from blinkchamber.cluster.release import Release

    say = progress_printer()
    release = Release(context, say)
    products.uninstall(context, say)
    release.uninstall(purge)


@main.command()
@context_option
def secrets(context: str) -> None:
    """Create missing namespaces, secrets and certificates, including those of the mail servers."""
    from blinkchamber.cluster.release import Release
    from blinkchamber.cluster.release_values import values_for_release

    Release(context, progress_printer()).prepare(values_for_release(context, (), None))


@main.command()
@context_option
def status(context: str) -> None:
    """Show each workload's ready and wanted pods. Exit code 0 if all are ready, 1 if not, 2 if nothing is installed."""
    from blinkchamber.cluster.release import RELEASE, Release

    release = Release(context, progress_printer())
    state = release.helm_status()
    if not state:
        raise PlatformError(f"{RELEASE} is not installed on {context}: {SCRIPTS}/deploy-umbrella.sh install")
    click.echo(f"{RELEASE}, revision {release.revision()}: {state}")
    workloads = release.workloads()
    for workload in workloads:
        click.echo(f"  {workload.namespace:12} {workload.name:26} {workload.ready}/{workload.wanted}")
    for line in release.unready():
        click.echo(f"  {line}")
    sys.exit(0 if workloads and all(workload.whole for workload in workloads) else 1)


@main.command()
@context_option
def test(context: str) -> None:
    """Run the chart's own test on what is deployed."""
    from blinkchamber.cluster.release import Release

    click.echo(Release(context, progress_printer()).test())


@main.command("fetch-vault")
def _fetch_vault() -> None:
    """Download HashiCorp Vault (licence BUSL-1.1) unless it is cached, and print the program's path."""
    from blinkchamber.chart import vault_download

    try:
        click.echo(vault_download.fetch(lambda line: click.echo(f"{line}; its licence is BUSL-1.1", err=True)))
    except PlatformError as error:
        raise PlatformError(f"HashiCorp Vault cannot be fetched ({error}): see docs/platform.md") from None


if __name__ == "__main__":
    main(prog_name="deploy-umbrella.sh")
