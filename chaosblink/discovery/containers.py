"""`chaosblink describe` for Docker and Podman: writes a first platform file from running containers.

A platform file is the YAML in which users describe their servers, with one entry for each product ("kind" of server).

1. `container_survey.py` asks each container which servers it runs. Each server gives a `report` about itself.
2. `_clusters` keeps the largest cluster of each kind.
3. `_entry` writes that cluster's entry, with the help of the product's `Signs`, which know its images and variables.

Guesses and missing secrets become comments, so the YAML is put together by hand. Nothing is changed, and no secret is
printed.
"""

from __future__ import annotations

import json
import re
import shlex
from collections import Counter, defaultdict
from collections.abc import Iterator
from dataclasses import replace

from chaosblink import components
from chaosblink.components.installers import Installer
from chaosblink.components.signs import ContainerFacts
from chaosblink.discovery import server_proposals
from chaosblink.discovery.container_survey import ContainerServer, RunningContainer
from chaosblink.instances import PlatformError, authority
from chaosblink.platforms.file.method_settings import MAX_SETTING_S, Settings
from chaosblink.platforms.file.platform_file import ACCOUNT
from chaosblink.platforms.hosts import engine
from chaosblink.platforms.hosts.shell import Host, Shell

PROJECT = "com.docker.compose.project"
PLAIN = re.compile(r"[A-Za-z][\w./-]*|[\d.]+:\d+|\d+s")
"""The values that need no quotes, unless they are among `WORDS_OF_YAML`."""
WORDS_OF_YAML = ("null", "true", "false", "yes", "no", "on", "off")
ASKED_THROUGH_PROXY = 3
"""New connections that must all reach the leader, so that a port which takes turns among the servers is not chosen."""
ByKind = dict[str, list[ContainerServer]]
"""The servers that go into the file, by kind."""


def propose_platform_file(project: str, names: tuple[str, ...], where: dict[str, str]) -> str:
    """Return a platform file for a Compose project and these containers; `where` may have `engine` and `ssh`."""
    place = engine.find_engine(where)
    engine_keys = {"engine": place["engine"], **where}
    lines = ["# Written by `chaosblink describe`. Read the comments, then try it: chaosblink check --platform FILE"]
    with Shell(Host.from_entry(place)) as shell:
        of_project = _of_project(shell, place["engine"], project) if project else []
        inspected = engine.inspect(shell, place["engine"], list(dict.fromkeys([*of_project, *names])))
        containers = [RunningContainer(each, shell, place) for each in inspected]
        containers.sort(key=lambda container: container.name)
        by_kind, left_out = _clusters([server for container in containers for server in container.members()])
        if not by_kind:
            raise PlatformError(_why_no_server(containers, left_out))
        in_file = {server.container for servers in by_kind.values() for server in servers}
        others = [container for container in containers if container not in in_file]
        for kind in by_kind:
            lines.append(f"{kind}:")
            lines += [f"  {line}" for line in _entry(kind, by_kind, others, engine_keys)]
    for server in left_out:
        why = server.report.unsupported or server.report.outsider
        lines.append(_comment(f"{server.container.name} is left out: {why}"))
    # The other containers are proposed as proxies or applications, unless they have shown that they are databases.
    left_out_databases = {
        server.container
        for server in left_out
        if server.report.cluster or server.report.unsupported or server.report.lacks
    }
    applications = [container.inspected for container in others if container not in left_out_databases]
    lines += server_proposals.lines_for_containers(applications, by_kind, engine_keys)
    return "\n".join(lines)


def _why_no_server(containers: list[RunningContainer], left_out: list[ContainerServer]) -> str:
    """Return the error message for containers among which we can describe no server."""
    if left_out and left_out[0].report.unsupported:
        return f"{left_out[0].container.name}: {left_out[0].report.unsupported}"
    kinds = ", ".join(components.platform_file_kinds())
    names = ", ".join(container.name for container in containers)
    return f"none of {names} is one of {kinds}; write the file as in docs/guides/your-servers.md"


def running_by_project(where: dict[str, str]) -> dict[str, list[RunningContainer]]:
    """Return an engine's running containers by their Compose projects; those without one are under the empty name."""
    place = engine.find_engine(where)
    by_project = defaultdict(list)
    with Shell(Host.from_entry(place)) as shell:
        names = shell.run(f"{place['engine']} ps --format '{{{{.Names}}}}' 2>/dev/null").split()
        if names:
            for inspected in engine.inspect(shell, place["engine"], names):
                labels = inspected["Config"].get("Labels") or {}
                by_project[labels.get(PROJECT, "")].append(RunningContainer(inspected))
    return by_project


def _of_project(shell: Shell, program: str, project: str) -> list[str]:
    """Return the names of a Compose project's containers; PlatformError lists the projects if it has none."""

    def names_with(label: str) -> list[str]:
        command = shlex.join([program, "ps", "--filter", f"label={label}", "--format", "{{.Names}}"])
        return shell.run(f"{command} 2>/dev/null").split()

    if names := names_with(f"{PROJECT}={project}"):
        return names
    others = names_with(PROJECT)
    projects = {each["Config"]["Labels"][PROJECT] for each in engine.inspect(shell, program, others)} if others else ()
    hint = f"there are {', '.join(sorted(projects))}" if projects else "start it, or choose another --engine"
    raise PlatformError(f"{program} runs no container of the Compose project {project!r}; {hint}")


def _clusters(servers: list[ContainerServer]) -> tuple[ByKind, list[ContainerServer]]:
    """Return the largest cluster of each kind, and the servers that are left out, whose reports say why."""
    by_kind: ByKind = {}
    left_out = []
    kinds = {server.report.kind for server in servers}
    # Databases come first, because the report of a pooler or a monitor is completed from its database's.
    databases_first = sorted(kinds, key=lambda kind: (components.store_served_by(kind) != kind, kind))
    for kind in databases_first:
        of_kind = _with_complete_reports(kind, servers, by_kind)
        cluster_sizes = Counter(server.report.cluster for server in of_kind if server.report.cluster)
        largest_cluster = max(cluster_sizes, key=lambda cluster: cluster_sizes[cluster], default="")
        for server in of_kind:
            if server.report.cluster and server.report.cluster != largest_cluster:
                why = f"it says that it is in another {kind} cluster; describe that one with --container"
                left_out.append(server._replace(report=replace(server.report, outsider=why)))
            elif server.report.unsupported or server.report.outsider:
                left_out.append(server)
            else:
                by_kind.setdefault(kind, []).append(server)
    return by_kind, left_out


def _with_complete_reports(kind: str, servers: list[ContainerServer], in_file: ByKind) -> list[ContainerServer]:
    """Return the servers of one kind, with what their peers and the servers already `in_file` add to their reports."""
    signs = components.SERVER_CLASSES[kind].signs()
    reports_in_file = {other_kind: [server.report for server in in_file[other_kind]] for other_kind in in_file}
    peers = [server for server in servers if server.report.kind == kind]
    completed = []
    for server in peers:
        report = _with_a_peers_account(server, peers).report
        completed.append(server._replace(report=signs.among(report, reports_in_file)))
    return completed


def _with_a_peers_account(server: ContainerServer, peers: list[ContainerServer]) -> ContainerServer:
    """Ask a server again with its peers' passwords if its own container shows none that works.

    A follower often gets its accounts with its leader's data.
    """
    first_with_account_by_cluster = {
        peer.report.cluster: peer.container for peer in reversed(peers) if peer.report.account and peer.report.cluster
    }
    refused_us = not server.report.cluster and "password" in server.report.lacks
    if not refused_us or not first_with_account_by_cluster:
        return server
    for peer in first_with_account_by_cluster.values():
        report = server.container.ask(server.port, server.report.kind, owner=peer)
        if report and report.account:
            why = f"it is {report.account['password']} of {peer.name}, which {server.container.name} lacks"
            return server._replace(report=replace(report, account={}, lacks={"password": why}))
    return server._replace(report=replace(server.report, outsider="it accepts the password of no other server"))


def _entry(kind: str, by_kind: ByKind, others: list[RunningContainer], engine_keys: dict[str, str]) -> Iterator[str]:
    """Yield the lines of one kind's entry. `others` are the containers without a server, such as a proxy."""
    members = by_kind[kind]
    server_class = components.SERVER_CLASSES[kind]
    schema = components.entry_class(kind)
    yield f"containers: [{', '.join(_text(server.container.name) for server in members)}]"
    for key, value in engine_keys.items():
        yield _line(key, _text(value))
    yield from _port_line(members, default_port=server_class.port)

    hosts, comment = _service(members, others) if schema.has_service else ([], "")
    if hosts:
        yield _line("service", _text(hosts[0]) if len(hosts) == 1 else json.dumps(hosts), comment)

    container = members[0].container
    commands = f"{container.command}\n{container.commands}"
    installer = server_class.signs().installer_of(container.image, commands, engine.environment_of(container.inspected))
    yield from _settings_and_account(members[0], installer, service=hosts[0] if hosts else "")

    elector = server_class.elected_by  # the kind of server that decides its failovers, if that is another
    if schema.has_data:
        yield from _back_within(by_kind.get(elector, members), installer)
    if elector and elector not in by_kind:
        yield _comment(f"It cannot be tested without its {elector}. Add: {elector}: {{containers: [...]}}")
    yield from dict.fromkeys(_comment(server.report.line) for server in members if server.report.line)
    yield from (_comment(f"{server.container.name}: {server.report.note}") for server in members if server.report.note)


def _port_line(members: list[ContainerServer], default_port: int) -> Iterator[str]:
    """Yield the key `port`, with one for each container if they differ; nothing if all use the default."""
    if len({server.port for server in members}) > 1:
        ports = ", ".join(f"{_text(server.container.name)}: {server.port}" for server in members)
        yield _line("port", f"{{{ports}}}")
    elif members[0].port != default_port:
        yield _line("port", str(members[0].port))


def _settings_and_account(server: ContainerServer, installer: Installer, service: str) -> Iterator[str]:
    """Yield the product's own keys and the account. Of a variable that may be secret, only the name is printed."""
    kind = server.report.kind
    signs = components.SERVER_CLASSES[kind].signs()
    setting_names = components.entry_class(kind).settings
    environment = engine.environment_of(server.container.inspected)
    variable_by_key = {}  # as in {"password": "DB_PASSWORD"}
    for key, candidates in signs.variables_of(installer, kind).items():
        if set_variables := [name for name in candidates if environment.get(name)]:
            variable_by_key[key] = set_variables[0]
    account, account_comment = _account(server, variable_by_key)
    plain_values = {key: environment[name] for key, name in variable_by_key.items() if key in setting_names}
    facts = ContainerFacts(installer, server.port, plain_values, account_keys=account, service=service)
    settings = {**signs.settings(facts), **server.report.settings}
    for key, guess in settings.items():
        yield _line(key, _text(guess.value), guess.comment)
    if account:
        sources = ", ".join(f"{key}: {_text(source)}" for key, source in account.items())
        yield _line(ACCOUNT, f"{{{sources}}}", account_comment)


def _account(server: ContainerServer, variable_by_key: dict[str, str]) -> tuple[dict[str, str], str]:
    """Return the source of each secret, as in `{"password": "env:X"}`, and a comment on what the user must supply."""
    report = server.report
    schema = components.entry_class(report.kind)
    secret_keys = [key for key in (*schema.account, *schema.optional_account) if key not in schema.settings]
    if report.answered:
        sources = dict(report.account)
    else:  # no login has shown what works, so trust the container's variables
        sources = {
            key: f"container:{variable_by_key[key]}"
            for key in secret_keys
            if key in variable_by_key and _can_supply(variable_by_key[key], key)
        }
    always_needed = {key: "" for key in secret_keys if key in schema.account and schema.needs_account}
    why_needed = {**always_needed, **report.lacks}
    steps = []
    for key, why in why_needed.items():
        if key in sources:
            continue
        if _is_file(key):
            sources[key] = f"file:{key}"
            step = f"put {key} beside this file"
        else:
            variable = f"{report.kind}_{key}".upper()
            sources[key] = f"env:{variable}"
            step = f"export {variable}, or write file:PATH"
        steps.append(f"{step} ({why})" if why else step)
    return sources, "; ".join(steps)


def _is_file(account_key: str) -> bool:
    """Return whether a key of an account stands for a file, as `ca.crt` does."""
    return "." in account_key


def _can_supply(variable: str, account_key: str) -> bool:
    """Return whether `container:VARIABLE` gives the value. It reads a file only if the variable ends in `_FILE`."""
    return not _is_file(account_key) or variable.endswith("_FILE")


def _back_within(deciding: list[ContainerServer], installer: Installer) -> Iterator[str]:
    """Yield the longest acceptable outage, which is twice the time that the servers wait before a failover.

    `deciding` are the servers that start a failover. If they do not tell their wait, we take their installer's default.
    """
    slowest = max((server.report for server in deciding), key=lambda report: report.waits_s)
    if slowest.waits_s:
        waits_s = slowest.waits_s
        why = f"{slowest.waiter or components.SERVER_CLASSES[slowest.kind].title} waits {waits_s} s before a failover"
    else:
        waits_s = installer.failover_wait_s
        why = f"a guess: {installer.name} waits {waits_s} s by default"
    default_s = Settings().back_within
    if 2 * waits_s > default_s:
        yield _line("back_within", f"{min(2 * waits_s, MAX_SETTING_S)}s", why)
    elif waits_s:
        yield _comment(f"The default bound of {default_s} s leaves room: {why}.")


def _service(members: list[ContainerServer], others: list[RunningContainer]) -> tuple[list[str], str]:
    """Return the addresses that clients should use, and a comment.

    Best is a proxy's port that is shown to lead to the leader, next one that may, and last every server's own address.
    """
    kind = members[0].report.kind
    usual_ports = (members[0].port, *components.SERVER_CLASSES[kind].signs().pooler_ports)
    with_account = next((server for server in members if server.report.account), members[0])
    cluster = with_account.report.cluster  # empty if we could not log in, and then no proxy can be tested
    guess = None
    for proxy, port in _proxy_ports(others, usual_ports):
        address = proxy.reached_at(port)
        if not address:
            continue
        report = proxy.ask(port, kind, with_account.container) if cluster else None
        if report and report.cluster == cluster:
            further = (proxy.ask(port, kind, with_account.container) for _ in range(ASKED_THROUGH_PROXY - 1))
            if report.leads and all(again and again.leads for again in further):
                return [authority(*address)], proxy.name
            continue
        leads_to_other_cluster = report and report.cluster
        if not guess and not leads_to_other_cluster and (port in usual_ports or not cluster):
            guess = [authority(*address)], f"a guess: port {port} of {proxy.name} must lead to the leader"
    addresses = [server.container.reached_at(server.port) or (server.container.name, server.port) for server in members]
    if guess:
        return guess
    comment = "no proxy was found; if your applications use one, name that" if len(addresses) > 1 else ""
    return [authority(*address) for address in addresses], comment


def _proxy_ports(
    containers: list[RunningContainer], usual_ports: tuple[int, ...]
) -> list[tuple[RunningContainer, int]]:
    """Return each port of each possible proxy: the product's usual ports first, and then the published ones."""

    def rank(candidate: tuple[RunningContainer, int]) -> tuple[bool, bool]:
        proxy, port = candidate
        return port not in usual_ports, not engine.published_address(proxy.inspected, port)

    candidates = [(proxy, port) for proxy in containers if proxy.passes_on for port in proxy.listening or proxy.ports]
    return sorted(candidates, key=rank)


def _line(key: str, value: str, comment: str = "") -> str:
    return f"{key}: {value}  {_comment(comment)}" if comment else f"{key}: {value}"


def _comment(text: str) -> str:
    """Return a YAML comment. The text may come from a server, so line breaks and control characters become spaces."""
    return "# " + "".join(letter if letter.isprintable() else " " for letter in text)


def _text(value: str) -> str:
    """Return a value as YAML that reads as this very text."""
    return value if PLAIN.fullmatch(value) and value.lower() not in WORDS_OF_YAML else json.dumps(value)
