"""What all commands share: the options that select the platform, errors as one line, progress."""

from __future__ import annotations

import functools
import json
import os
import signal
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import click

from chaosblink import scalars
from chaosblink.cli import completion
from chaosblink.platforms import CONTEXT, DEFAULT_NAME, TARGET, PlatformError

BAD_INPUT = 2
ECHO_S = 2.0
"""Seconds within which tox, make or `timeout` pass on a signal that this process has already received."""


def clear_errors_of(program: str, interrupted: str) -> Callable[[Callable[..., Any]], Callable[..., Any]]:
    """Return a decorator that turns PlatformError into one line and exit code 2, and treats SIGTERM as Ctrl-C.

    `interrupted` is printed after an interrupt.
    """

    def clear(command: Callable[..., Any]) -> Callable[..., Any]:
        @functools.wraps(command)
        def wrapped(*arguments: Any, **options: Any) -> Any:
            _interrupt_once()
            try:
                return command(*arguments, **options)
            except PlatformError as error:
                click.echo(f"{program}: {error}", err=True)
                if tail := getattr(error, "log_tail", ""):
                    click.echo(f"last lines of its log:\n{tail}", err=True)
                sys.exit(BAD_INPUT)
            except KeyboardInterrupt:
                click.echo(f"{program}: interrupted; {interrupted}", err=True)
                sys.exit(130)

        return wrapped

    return clear


clear_errors = clear_errors_of("chaosblink", "cleaned up")


def _interrupt_once() -> None:
    """Raise KeyboardInterrupt for SIGINT and SIGTERM, but not for an echo, which would abort the clean-up."""
    quiet_until = 0.0

    def interrupt(_number: int, _frame: object) -> None:
        nonlocal quiet_until
        if time.monotonic() >= quiet_until:
            quiet_until = time.monotonic() + ECHO_S
            raise KeyboardInterrupt

    signal.signal(signal.SIGTERM, interrupt)
    if signal.getsignal(signal.SIGINT) is signal.default_int_handler:  # a background job ignores it
        signal.signal(signal.SIGINT, interrupt)


class Duration(click.ParamType):
    """An option's time in seconds, written as 30, 90s, 2m or 1m30s."""

    name = "duration"

    def __init__(self, least: float = 0, whole: bool = False) -> None:
        self._least, self._read = least, scalars.whole_duration if whole else scalars.duration

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> float:
        """Return the seconds; a usage error for what is no duration, or too short."""
        try:
            seconds = self._read(value)
        except ValueError as wanted:
            self.fail(f"it takes {wanted}, not {value!r}", param, ctx)
        if seconds < self._least:
            self.fail(f"it takes at least {self._least:g} s, not {value!r}", param, ctx)
        return seconds


def _to_environment(variable: str) -> Callable[[click.Context, click.Parameter, str | None], None]:
    """Return a callback that exports an option while the command runs, so that child processes have it too."""

    def keep(context: click.Context, _option: click.Parameter, chosen: str | None) -> None:
        if chosen:
            set_until_closed(context, variable, chosen)
        if variable == CONTEXT and chosen and os.environ.get(TARGET, "local") == "local":
            set_until_closed(context, TARGET, "kubernetes")

    return keep


def set_until_closed(context: click.Context, variable: str, value: str) -> None:
    """Set a variable of the environment while the command runs."""
    before = os.environ.get(variable)
    os.environ[variable] = value
    context.call_on_close(
        lambda: os.environ.pop(variable, None) if before is None else os.environ.update({variable: before})
    )


_target_option = click.option(
    "--target",
    type=click.Choice(["local", "kind", "kubernetes"]),
    expose_value=False,
    is_eager=True,
    callback=_to_environment(TARGET),
    help="Where the platform runs [default: local, or kubernetes with --context].",
)
_context_option = click.option(
    "--context",
    metavar="NAME",
    expose_value=False,
    callback=_to_environment(CONTEXT),
    help="The kubeconfig's context that names the cluster [default for kind: kind-<name>].",
)
_name_option = click.option(
    "--name",
    default=DEFAULT_NAME,
    show_default=True,
    envvar="CHAOSBLINK_PLATFORM",
    shell_complete=completion.platforms,
    help="Name of the platform.",
)
platform_option = click.option(
    "--platform",
    "file",
    type=click.Path(path_type=Path),
    metavar="FILE",
    help="YAML file that describes a platform installed by others (`chaosblink describe` writes a first one).",
)
instance_argument = click.argument("instance", shell_complete=completion.instances)


def name_option(command: Callable[..., Any]) -> Callable[..., Any]:
    """Add the options that select the platform and its place."""
    return _name_option(_target_option(_context_option(command)))


def values_options(command: Callable[..., Any]) -> Callable[..., Any]:
    """Add Helm's options for the chart's values; the command gets them checked, as `overrides`.

    Apply it below `clear_errors`.
    """

    @functools.wraps(command)
    def wrapped(files: tuple[Path, ...], sets: tuple[str, ...], texts: tuple[str, ...], **others: Any) -> Any:
        alone = others.get("network") != "loopback"
        overrides = _overrides(files, sets, texts, alone) if files or sets or texts else ()
        return command(overrides=overrides, **others)

    return _values_option(_set_option(_set_string_option(wrapped)))


_values_option = click.option(
    "-f",
    "--values",
    "files",
    multiple=True,
    type=click.Path(path_type=Path),
    metavar="FILE",
    help="YAML file of values of the chart (repeatable; the last wins).",
)
_set_option = click.option(
    "--set",
    "sets",
    multiple=True,
    metavar="KEY=VALUE",
    shell_complete=completion.values,
    help="Override a value of the chart, as Helm does: a.b=1,c.d=2 (repeatable; wins over files).",
)
_set_string_option = click.option(
    "--set-string",
    "texts",
    multiple=True,
    metavar="KEY=TEXT",
    shell_complete=completion.values,
    help="Like --set, but the value is always text.",
)


def _overrides(
    files: tuple[Path, ...], sets: tuple[str, ...], texts: tuple[str, ...], own_network: bool
) -> tuple[str, ...]:
    """Check the given values and return them as one override; `own_network`: a local platform may have one."""
    from blinkchamber.chart import chart_values
    from blinkchamber.local import network
    from blinkchamber.local.layout import load_values

    chosen = chart_values.given(files, sets, texts)
    overrides = (json.dumps(chosen),) if chosen else ()
    local = os.environ.get(TARGET, "local") == "local"
    host = chart_values.webhook_host(load_values(overrides) if local else chart_values.complete(chosen))
    if chart_values.means_itself(host) and not (local and (os.geteuid() or not own_network)):
        instead = f"http://{network.next_host()}:PORT/" if local else "that of a Service"
        raise PlatformError(
            f"ALERT_WEBHOOK: the Alertmanager has a network of its own, in which {host} is the Alertmanager; "
            f"let your program listen on every address, and use {instead}"
        )
    return overrides


def progress() -> Callable[[str], None]:
    """Return a function that prints lines after the seconds since now."""
    began = time.monotonic()

    def line(text: str) -> None:
        click.echo(f"[{time.monotonic() - began:6.1f} s] {text}")

    return line


def or_in_cluster(name: str, *arguments: str) -> None:
    """If the platform is in a cluster, run the same command there and exit with its exit code."""
    from blinkchamber.cluster import cluster_life

    if cluster := cluster_life.of(name):
        sys.exit(cluster.carry_out([*arguments]))
