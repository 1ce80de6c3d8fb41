"""`chaosblink describe` for Docker and Podman: writes a first platform file from running containers.

A platform file is the YAML in which users describe their servers, with one entry for each product ("kind" of server).

1. Each `RunningContainer` finds the servers in it. Each server gives a `report` about itself.
2. `choose_clusters` keeps the largest cluster of each kind. A server that it leaves out has the reason in its report.
3. `entry_lines` writes that cluster's entry.
4. The remaining containers are proposed as further servers that faults may hit.

Nothing is changed, and no secret is printed.
"""

from __future__ import annotations

import shlex
from collections import defaultdict

from chaosblink import components
from chaosblink.discovery import server_proposals
from chaosblink.discovery.container_clusters import choose_clusters
from chaosblink.discovery.container_entry import entry_lines
from chaosblink.discovery.container_survey import ContainerServer, RunningContainer
from chaosblink.discovery.yaml_lines import yaml_comment
from chaosblink.instances import PlatformError
from chaosblink.platforms.hosts import engine
from chaosblink.platforms.hosts.shell import Host, Shell

COMPOSE_PROJECT_LABEL = "com.docker.compose.project"


def propose_platform_file(project: str, names: tuple[str, ...], where: dict[str, str]) -> str:
    """Return a platform file for a Compose project and these containers.

    `where` has the user's options, if any: the `engine` (docker or podman), and the `ssh` host on which it runs.
    """
    engine_host = engine.find_engine(where)
    engine_keys = {"engine": engine_host["engine"], **where}
    lines = ["# Written by `chaosblink describe`. Read the comments, then try it: chaosblink check --platform FILE"]
    with Shell(Host.from_entry(engine_host)) as shell:
        of_project = _containers_of_project(shell, engine_host["engine"], project) if project else []
        inspected = engine.inspect(shell, engine_host["engine"], list(dict.fromkeys([*of_project, *names])))
        containers = [RunningContainer(each, shell, engine_host) for each in inspected]
        containers.sort(key=lambda container: container.name)
        by_kind, left_out = choose_clusters([server for container in containers for server in container.find_servers()])
        if not by_kind:
            raise PlatformError(_why_no_server(containers, left_out))
        in_file = {server.container for servers in by_kind.values() for server in servers}
        others = [container for container in containers if container not in in_file]
        for kind in by_kind:
            lines.append(f"{kind}:")
            lines += [f"  {line}" for line in entry_lines(kind, by_kind, others, engine_keys)]
    for server in left_out:
        why = server.report.unsupported or server.report.outsider
        lines.append(yaml_comment(f"{server.container.name} is left out: {why}"))
    # The other containers are proposed as proxies or applications, unless they have shown that they are databases.
    left_out_databases = {server.container for server in left_out if _has_answered_as_database(server)}
    applications = [container.inspected for container in others if container not in left_out_databases]
    lines += server_proposals.lines_for_containers(applications, by_kind, engine_keys)
    return "\n".join(lines)


def _has_answered_as_database(server: ContainerServer) -> bool:
    """Return whether a server has named its cluster, shown an unsupported mode, or demanded an account."""
    return bool(server.report.cluster or server.report.unsupported or server.report.lacks)


def _why_no_server(containers: list[RunningContainer], left_out: list[ContainerServer]) -> str:
    """Return the error message for containers among which we can describe no server."""
    if left_out and left_out[0].report.unsupported:
        return f"{left_out[0].container.name}: {left_out[0].report.unsupported}"
    kinds = ", ".join(components.platform_file_kinds())
    names = ", ".join(container.name for container in containers)
    return f"none of {names} is one of {kinds}; write the file as in docs/guides/your-servers.md"


def running_by_project(where: dict[str, str]) -> dict[str, list[RunningContainer]]:
    """Return an engine's running containers by their Compose projects; those without one are under the empty name."""
    engine_host = engine.find_engine(where)
    by_project = defaultdict(list)
    with Shell(Host.from_entry(engine_host)) as shell:
        names = shell.run(f"{engine_host['engine']} ps --format '{{{{.Names}}}}' 2>/dev/null").split()
        if names:
            for inspected in engine.inspect(shell, engine_host["engine"], names):
                labels = inspected["Config"].get("Labels") or {}
                by_project[labels.get(COMPOSE_PROJECT_LABEL, "")].append(RunningContainer(inspected))
    return by_project


def _containers_of_project(shell: Shell, program: str, project: str) -> list[str]:
    """Return the names of a Compose project's containers; PlatformError lists the projects if it has none."""

    def names_with(label: str) -> list[str]:
        command = shlex.join([program, "ps", "--filter", f"label={label}", "--format", "{{.Names}}"])
        return shell.run(f"{command} 2>/dev/null").split()

    if names := names_with(f"{COMPOSE_PROJECT_LABEL}={project}"):
        return names
    others = names_with(COMPOSE_PROJECT_LABEL)
    projects = (
        {each["Config"]["Labels"][COMPOSE_PROJECT_LABEL] for each in engine.inspect(shell, program, others)}
        if others
        else ()
    )
    hint = f"there are {', '.join(sorted(projects))}" if projects else "start it, or choose another --engine"
    raise PlatformError(f"{program} runs no container of the Compose project {project!r}; {hint}")
