"""Shell completion: click's scripts, and names read from the platform or the checkout."""

from __future__ import annotations

import click
from click.shell_completion import CompletionItem, get_completion_class

from blinkchamber.local.target import DEFAULT_NAME, read_record, standing
from chaosblink.platforms import PlatformError

VARIABLE = "_CHAOSBLINK_COMPLETE"
SHELLS = ("bash", "zsh", "fish")


def script(command: click.Command, shell: str) -> str:
    """Return the script for `source <(chaosblink completion bash)`; PlatformError for an unknown shell."""
    kind = get_completion_class(shell)
    if kind is None or shell not in SHELLS:
        raise PlatformError(f"no completion for {shell!r}; there is one for {', '.join(SHELLS)}")
    # not .source(), which starts bash to check its version
    maker = kind(command, {}, "chaosblink", VARIABLE)
    return str(maker.source_template % maker.source_vars())


def platforms(_context: click.Context, _parameter: click.Parameter, begun: str) -> list[CompletionItem]:
    """Return the names of the local platforms."""
    return _matching(standing(), begun)


def instances(context: click.Context, _parameter: click.Parameter, begun: str) -> list[CompletionItem]:
    """Return the names of the instances of platform `--name`; nothing if there is none."""
    try:
        layout, _ = read_record(str(context.params.get("name") or DEFAULT_NAME))
    except (PlatformError, OSError, ValueError, KeyError):
        return []
    return _matching([instance.name for instance in layout.instances()], begun)


def experiments(_context: click.Context, _parameter: click.Parameter, begun: str) -> list[CompletionItem]:
    """Return all experiments."""
    from chaosblink.runs import experiment

    return _matching(list(experiment.known()), begun)


def values(_context: click.Context, _parameter: click.Parameter, begun: str) -> list[CompletionItem]:
    """Return the chart's keys with their defaults, also after a comma."""
    from blinkchamber.chart import chart_values

    before, comma, key = begun.rpartition(",")
    known = [f"{name}={default}" for name, default in chart_values.defaults().items()]
    return _matching([f"{before}{comma}{each}" for each in known if each.startswith(key)], begun)


def _matching(names: list[str], begun: str) -> list[CompletionItem]:
    return [CompletionItem(name) for name in names if name.startswith(begun)]


@click.command(name="completion")
@click.argument("shell", type=click.Choice(SHELLS))
def complete(shell: str) -> None:
    """Print the completion script of a shell: source <(chaosblink completion bash)."""
    click.echo(script(click.get_current_context().find_root().command, shell))
