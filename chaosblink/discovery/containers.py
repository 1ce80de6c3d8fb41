"""`chaosblink describe` for Docker and Podman: writes a first platform file from running containers.

It asks each container which servers it runs (`container_survey.py`), keeps the largest cluster of each kind, and prints
one YAML entry for each. A server's report about itself is its `report`. Guesses and missing secrets become comments, so
the YAML is put together by hand. Nothing is changed, and no secret is printed.
"""

from __future__ import annotations

import json
import re
import shlex
from collections import Counter, defaultdict
from collections.abc import Iterator
from dataclasses import replace

from chaosblink import components
from chaosblink.components.signs import ContainerFacts, Guess
from chaosblink.discovery import server_proposals
from chaosblink.discovery.container_survey import ContainerServer, RunningContainer
from chaosblink.instances import PlatformError, authority, refuse
from chaosblink.platforms.file.method_settings import LONGEST_S, Settings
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


def described(project: str, names: tuple[str, ...], where: dict[str, str]) -> str:
    """Return a platform file for a Compose project and these containers; `where` may have `engine` and `ssh`."""
    place = engine.find(where)
    keys = {"engine": place["engine"], **where}
    lines = ["# Written by `chaosblink describe`. Read the comments, then try it: chaosblink check --platform FILE"]
    with Shell(Host.of(place)) as shell:
        chosen = [*(_of_project(shell, place["engine"], project) if project else ()), *names]
        inspected = engine.inspect(shell, place["engine"], list(dict.fromkeys(chosen)))
        everything = sorted(
            (RunningContainer(each, shell, place) for each in inspected), key=lambda container: container.name
        )
        by_kind, left_out = _clusters([member for container in everything for member in container.members()])
        if not by_kind:
            refuse(
                f"{server.container.name}: {server.report.unsupported}"
                for server in left_out[:1]
                if server.report.unsupported
            )
            known, seen = ", ".join(components.describable()), ", ".join(container.name for container in everything)
            raise PlatformError(f"none of {seen} is one of {known}; write the file as in docs/guides/your-servers.md")
        named = {member.container for members in by_kind.values() for member in members}
        others = [container for container in everything if container not in named]
        for kind in by_kind:
            lines += [f"{kind}:", *(f"  {line}" for line in _entry(kind, by_kind, others, keys))]
    lines += [
        _comment(f"{server.container.name} is left out: {server.report.unsupported or server.report.outsider}")
        for server in left_out
    ]
    stores = {
        server.container
        for server in left_out
        if server.report.cluster or server.report.unsupported or server.report.lacks
    }
    lines += server_proposals.of_containers(
        [container.inspected for container in others if container not in stores], by_kind, keys
    )
    return "\n".join(lines)


def running(where: dict[str, str]) -> dict[str, list[RunningContainer]]:
    """Return an engine's running containers by their Compose projects; those without one are under the empty name."""
    place, by_project = engine.find(where), defaultdict(list)
    with Shell(Host.of(place)) as shell:
        names = shell.run(f"{place['engine']} ps --format '{{{{.Names}}}}' 2>/dev/null").split()
        for each in engine.inspect(shell, place["engine"], names) if names else ():
            by_project[(each["Config"].get("Labels") or {}).get(PROJECT, "")].append(RunningContainer(each))
    return by_project


def _of_project(shell: Shell, program: str, project: str) -> list[str]:
    """Return the names of a Compose project's containers; PlatformError lists the projects if it has none."""

    def listed(label: str, template: str) -> list[str]:
        command = shlex.join([program, "ps", "--filter", f"label={label}", "--format", template])
        return shell.run(f"{command} 2>/dev/null").split()

    if names := listed(f"{PROJECT}={project}", "{{.Names}}"):
        return names
    others = listed(PROJECT, "{{.Names}}")
    projects = {each["Config"]["Labels"][PROJECT] for each in engine.inspect(shell, program, others)} if others else ()
    hint = f"there are {', '.join(sorted(projects))}" if projects else "start it, or choose another --engine"
    raise PlatformError(f"{program} runs no container of the Compose project {project!r}; {hint}")


def _clusters(members: list[ContainerServer]) -> tuple[ByKind, list[ContainerServer]]:
    """Return the largest cluster of each kind, and the servers that say that they are not in it."""
    by_kind: ByKind = {}
    left_out = []
    kinds = {server.report.kind for server in members}
    for kind in sorted(kinds, key=lambda kind: (components.store_for(kind) != kind, kind)):  # stores come first
        signs, chosen = (
            components.KNOWN[kind].signs(),
            {name: [server.report for server in by_kind[name]] for name in by_kind},
        )
        alike = [server for server in members if server.report.kind == kind]
        alike = [
            server._replace(report=signs.among(_with_a_peers_account(server, alike).report, chosen)) for server in alike
        ]
        sizes = Counter(server.report.cluster for server in alike if server.report.cluster)
        for server in alike:
            if server.report.cluster and server.report.cluster != sizes.most_common(1)[0][0]:
                why = f"it says that it is in another {kind} cluster; describe that one with --container"
                left_out.append(server._replace(report=replace(server.report, outsider=why)))
            elif server.report.unsupported or server.report.outsider:
                left_out.append(server)
            else:
                by_kind.setdefault(kind, []).append(server)
    return by_kind, left_out


def _with_a_peers_account(member: ContainerServer, alike: list[ContainerServer]) -> ContainerServer:
    """Ask a server again with its peers' passwords if its own container shows none that works.

    A follower often gets its accounts with its leader's data.
    """
    peers = {
        server.report.cluster: server.container
        for server in reversed(alike)
        if server.report.account and server.report.cluster
    }
    if member.report.cluster or "password" not in member.report.lacks or not peers:
        return member
    for peer in peers.values():
        if (answer := member.container.ask(member.port, member.report.kind, peer)) and answer.account:
            why = f"it is {answer.account['password']} of {peer.name}, which {member.container.name} lacks"
            return member._replace(report=replace(answer, account={}, lacks={"password": why}))
    return member._replace(report=replace(member.report, outsider="it accepts the password of no other server"))


def _entry(kind: str, by_kind: ByKind, others: list[RunningContainer], keys: dict[str, str]) -> Iterator[str]:
    """Yield the lines of one kind's entry. Of a variable that may be secret, only the name is printed.

    `others` are the containers without a server, among which may be a proxy. `keys` go into every entry.
    """
    members, server = by_kind[kind], components.KNOWN[kind]
    first, signs, entry = members[0], server.signs(), components.entry_of(kind)
    yield f"containers: [{', '.join(_text(server.container.name) for server in members)}]"
    yield from (_line(key, _text(value)) for key, value in keys.items())
    if len({server.port for server in members}) > 1:
        yield _line(
            "port", "{" + ", ".join(f"{_text(server.container.name)}: {server.port}" for server in members) + "}"
        )
    elif first.port != server.port:
        yield _line("port", str(first.port))
    hosts, comment = _service(members, others) if entry.has_service else ([], "")
    if hosts:
        yield _line("service", _text(hosts[0]) if len(hosts) == 1 else json.dumps(hosts), comment)
    variables = engine.variables(first.container.inspected)
    installer = signs.installer_of(
        first.container.image, f"{first.container.command}\n{first.container.commands}", variables
    )
    variable_of = {  # the first variable that the container sets for each value
        value: name
        for value, candidates in signs.variables_of(installer, kind).items()
        for name in reversed(candidates)
        if variables.get(name)
    }
    account, comment = _account(first, variable_of)
    plain = {value: variables[name] for value, name in variable_of.items() if value in entry.settings}
    facts = ContainerFacts(installer, first.port, plain, account, service=next(iter(hosts), ""))
    settings = {**signs.settings(facts), **first.report.settings}
    yield from (_line(key, _text(guess.value), guess.comment) for key, guess in settings.items())
    if account:
        sources = ", ".join(f"{name}: {_text(source)}" for name, source in account.items())
        yield _line(ACCOUNT, f"{{{sources}}}", comment)
    if entry.has_data:
        deciding = by_kind.get(server.elected_by, members)
        yield from _back_within(deciding, Guess(str(installer.failover_wait_s), installer.name))
    if server.elected_by and server.elected_by not in by_kind:
        yield _comment(
            f"It cannot be tested without its {server.elected_by}. Add: {server.elected_by}: {{containers: [...]}}"
        )
    yield from dict.fromkeys(_comment(server.report.line) for server in members if server.report.line)
    yield from (_comment(f"{server.container.name}: {server.report.note}") for server in members if server.report.note)


def _account(first: ContainerServer, has: dict[str, str]) -> tuple[dict[str, str], str]:
    """Return the source of each secret, and what the user must supply. `has` are the variables that may hold one."""
    answer, entry = first.report, components.entry_of(first.report.kind)
    secret = [name for name in (*entry.account, *entry.optional_account) if name not in entry.settings]
    unproven = {name: f"container:{has[name]}" for name in secret if name in has and _holds_value(name, has[name])}
    account = dict(answer.account) if answer.answered else unproven
    needed = {name: "" for name in secret if name in entry.account and entry.needs_account} | {**answer.lacks}
    steps = []
    for name, why in ((name, why) for name, why in needed.items() if name not in account):
        variable = f"{answer.kind}_{name}".upper()
        account[name] = f"file:{name}" if "." in name else f"env:{variable}"
        step = f"put {name} beside this file" if "." in name else f"export {variable}, or write file:PATH"
        steps.append(f"{step} ({why})" if why else step)
    return account, "; ".join(steps)


def _holds_value(name: str, variable: str) -> bool:
    """Return whether `container:VARIABLE` gives the value: a certificate's variable only ever names a file."""
    return "." not in name or variable.endswith("_FILE")


def _back_within(deciding: list[ContainerServer], default: Guess) -> Iterator[str]:
    """Yield the limit for an outage, which is twice the time that the servers wait before a failover.

    `deciding` are the servers that start a failover. If they do not tell, `default` has their installer's usual wait.
    """
    slowest = max((server.report for server in deciding), key=lambda report: report.waits_s)
    waits_s = slowest.waits_s or int(default.value)
    if slowest.waits_s:
        why = f"{slowest.waiter or components.KNOWN[slowest.kind].title} waits {waits_s} s before a failover"
    else:
        why = f"a guess: {default.comment} waits {waits_s} s by default"
    if 2 * waits_s > (usual := Settings().back_within):
        yield _line("back_within", f"{min(2 * waits_s, LONGEST_S)}s", why)
    elif waits_s:
        yield _comment(f"The default bound of {usual} s leaves room: {why}.")


def _service(members: list[ContainerServer], others: list[RunningContainer]) -> tuple[list[str], str]:
    """Return a proxy's port that leads to the leader, or else the address of every server; and a comment."""
    first, signs = members[0], components.KNOWN[members[0].report.kind].signs()
    usual = (first.port, *signs.pooler_ports)
    offers = [
        (container, port)
        for container in others
        if container.passes_on
        for port in container.listening or container.ports
    ]
    offers.sort(key=lambda offer: (offer[1] not in usual, not engine.published(offer[0].inspected, offer[1])))
    owner = next((server for server in members if server.report.account), first)
    guess = None
    for proxy, port in offers:
        if not (place := proxy.reached_at(port)):
            continue
        answer = proxy.ask(port, first.report.kind, owner.container) if owner.report.cluster else None
        if answer and answer.cluster == owner.report.cluster:
            again = (proxy.ask(port, first.report.kind, owner.container) for _ in range(ASKED_THROUGH_PROXY - 1))
            if answer.leads and all(report and report.leads for report in again):
                return [authority(*place)], proxy.name
        elif not (answer and answer.cluster) and (port in usual or not owner.report.cluster):
            guess = guess or ([authority(*place)], f"a guess: port {port} of {proxy.name} must lead to the leader")
    places = [server.container.reached_at(server.port) or (server.container.name, server.port) for server in members]
    comment = "no proxy was found; if your applications use one, name that" if len(places) > 1 else ""
    return guess or ([authority(*each) for each in places], comment)


def _line(key: str, value: str, comment: str = "") -> str:
    return f"{key}: {value}  {_comment(comment)}" if comment else f"{key}: {value}"


def _comment(text: str) -> str:
    """Keep a server's words on one line."""
    return "# " + "".join(letter if letter.isprintable() else " " for letter in text)


def _text(value: str) -> str:
    """Return a value as YAML that reads as this very text."""
    return value if PLAIN.fullmatch(value) and value.lower() not in WORDS_OF_YAML else json.dumps(value)
