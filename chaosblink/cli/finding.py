"""`chaosblink describe` without an option: looks for Compose projects and clusters, and says what there is."""

from __future__ import annotations

import shlex
from contextlib import suppress

import click

from chaosblink.discovery import containers as inventory
from chaosblink.instances import PlatformError
from chaosblink.platforms.hosts import engine
from chaosblink.platforms.kubernetes import kubeconfig

BY_HAND = "machines over ssh and processes on this machine need --from ADDRESS (docs/guides/your-servers.md)"
Choice = tuple[str, tuple[str, ...], dict[str, str]]
"""The arguments of `inventory.described`."""


def described(where: dict[str, str]) -> str:
    """Return the file for the only servers in containers; otherwise PlatformError with the command for each choice.

    A cluster is only named, because it is not touched unless the user names it.
    """
    choices, empty, engines = _in_containers(where)
    try:
        contexts = None if where else kubeconfig.contexts()
    except PlatformError:
        if not choices:
            raise
        contexts = None
    clusters = [f"--context {shlex.quote(name)}" for name in contexts or ()]
    if len(choices) == 1:
        [(options, choice)] = choices.items()
        also = f"; for a cluster, add {' or '.join(clusters)}" if clusters else ""
        click.echo(f"chaosblink: found servers in containers, as with {options}{also}", err=True)
        return inventory.described(*choice)
    if choices or clusters:
        rule = "a cluster is touched only if it is named; " if clusters else ""
        raise PlatformError(f"{rule}choose what to describe: {', or '.join([*choices, *clusters])}")
    there = f"no known server runs under {' or '.join(engines)}" if engines else ""
    there += f" (--compose PROJECT looks closer at {', '.join(empty)})" if empty else ""
    seen = [there or "no docker or podman answers for --compose", *(() if where else (_no_cluster(contexts),))]
    raise PlatformError(f"nothing was found: {', and '.join(seen)}; {BY_HAND}")


def _no_cluster(contexts: list[str] | None) -> str:
    return "there is no kubeconfig" if contexts is None else "the kubeconfig has no context"


def _in_containers(where: dict[str, str]) -> tuple[dict[str, Choice], list[str], list[str]]:
    """Return each choice by its options, the projects in which nothing looks like a server, and the engines."""
    choices: dict[str, Choice] = {}
    empty, engines, seen = [], [], set()
    for program in [where["engine"]] if "engine" in where else engine.PROGRAMS:
        place, projects = where | {"engine": program}, None
        with suppress(*(() if where.keys() >= {"engine"} else (PlatformError,))):
            projects = inventory.running(place)
        if projects is None:
            continue
        engines.append(program)
        for project, containers in projects.items():
            if (ids := frozenset(each.told["Id"] for each in containers)) in seen:  # `docker` may lead to Podman
                continue
            seen.add(ids)
            servers = () if project else tuple(sorted(each.name for each in containers if each.kind))
            words = ["--compose", project] if project else [word for name in servers for word in ("--container", name)]
            if any(each.kind for each in containers):
                choices[shlex.join([*words, "--engine", program])] = (project, servers, place)
            elif project:
                empty.append(project)
    if "ssh" in where and not engines:
        engine.find(where)  # it says why
    return choices, empty, engines
