"""Writes the entry for one cluster of servers in containers, in the YAML file that `chaosblink describe` prints.

An entry looks like this. Its `account` says where each secret comes from, and never has the secret itself:

    containers: [db-1, db-2]
    service: 127.0.0.1:5000  # proxy
    account: {password: "container:DB_PASSWORD"}
    back_within: 60s  # the longest outage that the user accepts

The values come from each server's `report` about itself, from its container's variables, and from the product's
`Signs`, which know its images ("installers") and their variables. `components.entry_class` tells which keys the entry
takes.
"""

from __future__ import annotations

import json
from collections.abc import Iterator

from chaosblink import components
from chaosblink.components.installers import Installer
from chaosblink.components.signs import ContainerFacts
from chaosblink.discovery.container_clusters import (
    ServersByKind,
)
from chaosblink.discovery.container_proxies import propose_service
from chaosblink.discovery.container_survey import ContainerServer, RunningContainer
from chaosblink.discovery.yaml_lines import key_line, yaml_comment, yaml_string
from chaosblink.platforms.file.method_settings import MAX_SETTING_S, Settings
from chaosblink.platforms.file.platform_file import ACCOUNT
from chaosblink.platforms.hosts import engine


def entry_lines(
    kind: str, by_kind: ServersByKind, others: list[RunningContainer], engine_keys: dict[str, str]
) -> Iterator[str]:
    """Yield the lines of the entry for one kind of server.

    `others` are the containers without a server, such as a proxy. `engine_keys` name the engine and its host.
    """
    members = by_kind[kind]
    server_class = components.SERVER_CLASSES[kind]
    schema = components.entry_class(kind)
    yield f"containers: [{', '.join(yaml_string(server.container.name) for server in members)}]"
    for key, value in engine_keys.items():
        yield key_line(key, yaml_string(value))
    yield from _port_line(members, default_port=server_class.port)

    first_address = ""
    if schema.has_service:
        addresses, comment = propose_service(members, others)
        first_address = addresses[0]
        yield key_line("service", yaml_string(first_address) if len(addresses) == 1 else json.dumps(addresses), comment)

    container = members[0].container
    commands = f"{container.command}\n{container.inside.commands}"
    installer = server_class.signs().installer_of(container.image, commands, engine.environment_of(container.inspected))
    yield from _settings_and_account_lines(members[0], installer, service=first_address)

    elector = server_class.elected_by  # the kind of server that decides its failovers, if that is another
    if schema.has_data:
        yield from _outage_limit_lines(by_kind.get(elector, members), installer)
    if elector and elector not in by_kind:
        yield yaml_comment(f"It cannot be tested without its {elector}. Add: {elector}: {{containers: [...]}}")
    yield from dict.fromkeys(yaml_comment(server.report.line) for server in members if server.report.line)
    yield from (
        yaml_comment(f"{server.container.name}: {server.report.note}") for server in members if server.report.note
    )


def _port_line(members: list[ContainerServer], default_port: int) -> Iterator[str]:
    """Yield the key `port`, with one for each container if they differ; nothing if all use the default."""
    if len({server.port for server in members}) > 1:
        ports = ", ".join(f"{yaml_string(server.container.name)}: {server.port}" for server in members)
        yield key_line("port", f"{{{ports}}}")
    elif members[0].port != default_port:
        yield key_line("port", str(members[0].port))


def _settings_and_account_lines(server: ContainerServer, installer: Installer, service: str) -> Iterator[str]:
    """Yield the product's own keys and the account. Of a variable that may be secret, only the name is printed."""
    kind = server.report.kind
    signs = components.SERVER_CLASSES[kind].signs()
    setting_names = components.entry_class(kind).settings
    environment = engine.environment_of(server.container.inspected)
    variable_by_key = {}  # as in {"password": "DB_PASSWORD"}
    for key, candidates in signs.variables_of(installer, kind).items():
        if set_variables := [name for name in candidates if environment.get(name)]:
            variable_by_key[key] = set_variables[0]
    account, account_comment = _account_sources(server, variable_by_key)
    plain_values = {key: environment[name] for key, name in variable_by_key.items() if key in setting_names}
    facts = ContainerFacts(installer, server.port, plain_values, account_keys=account, service=service)
    settings = {**signs.settings(facts), **server.report.settings}
    for key, guess in settings.items():
        yield key_line(key, yaml_string(guess.value), guess.comment)
    if account:
        sources = ", ".join(f"{key}: {yaml_string(source)}" for key, source in account.items())
        yield key_line(ACCOUNT, f"{{{sources}}}", account_comment)


def _account_sources(server: ContainerServer, variable_by_key: dict[str, str]) -> tuple[dict[str, str], str]:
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
    # Each needed key has the reason why it is needed, which may be empty.
    always_needed = {key: "" for key in secret_keys if key in schema.account and schema.needs_account}
    why_needed = {**always_needed, **report.lacks}
    instructions = []
    for key, why in why_needed.items():
        if key in sources:
            continue
        if _is_file(key):
            sources[key] = f"file:{key}"
            instruction = f"put {key} beside this file"
        else:
            variable = f"{report.kind}_{key}".upper()
            sources[key] = f"env:{variable}"
            instruction = f"export {variable}, or write file:PATH"
        instructions.append(f"{instruction} ({why})" if why else instruction)
    return sources, "; ".join(instructions)


def _is_file(account_key: str) -> bool:
    """Return whether a key of an account stands for a file, as `ca.crt` does."""
    return "." in account_key


def _can_supply(variable: str, account_key: str) -> bool:
    """Return whether `container:VARIABLE` gives the value. It reads a file only if the variable ends in `_FILE`."""
    return not _is_file(account_key) or variable.endswith("_FILE")


def _outage_limit_lines(deciding: list[ContainerServer], installer: Installer) -> Iterator[str]:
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
        yield key_line("back_within", f"{min(2 * waits_s, MAX_SETTING_S)}s", why)
    elif waits_s:
        yield yaml_comment(f"The default bound of {default_s} s leaves room: {why}.")
