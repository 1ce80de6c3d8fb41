"""Finds the mistakes in a platform file that its JSON Schema misses or would explain badly.

A platform file is the YAML in which the user describes their servers. It has one entry for each component, such as
`redis`, which becomes a `Part`. `part.written` is the entry as the user wrote it, `part.product` is what the product
declares about such entries, and `part.place` says where the servers run: in a cluster, in containers, on machines, as
local processes, or behind a managed endpoint. A store is a component that keeps data.

Each function yields one line for each mistake, and the user sees the first.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator
from typing import Any

from chaosblink import components
from chaosblink.instances import LIBRARIES_SETTING, MANAGED_ENDPOINT, NO_LIBRARY
from chaosblink.platforms.file import path_mistakes, server_keys
from chaosblink.platforms.file.file_parts import Part, Parts, ports_by_server
from chaosblink.platforms.file.file_schema import ACCOUNT, LOCUSTFILE, NON_SERVER_KEYS, PATHS
from chaosblink.platforms.file.method_settings import FileSettings
from chaosblink.platforms.file.place_keys import (
    AFTER_START,
    AFTER_START_INPUT,
    CLUSTER,
    CONTAINERS,
    FAILOVER,
    MACHINES,
    PLACES,
    PROCESSES,
    SECRET_SOURCE_SCHEMA,
)
from chaosblink.system import plugins, schemas
from chaosblink.system.text_files import FileError


def unknown_components(content: dict[str, Any]) -> Iterator[str]:
    """Yield a line for each entry of servers that no installed package knows, unless its name is only misspelt."""
    known = [*components.platform_file_kinds(), *NON_SERVER_KEYS]
    for name in content:
        if name in known or schemas.did_you_mean(name, known):
            continue
        describes_servers = {*PLACES, "selector"} & content[name].keys()
        if describes_servers:
            remedy = "install the package of that store beside chaosblink, as with `uv tool install --with`"
            choices = ", ".join(components.platform_file_kinds())
            yield f"there is no {name}, only {choices}; {remedy} (docs/extending.md)"


def misplaced_collections(content: dict[str, Any]) -> Iterator[str]:
    """Yield a line for each list or mapping where text belongs, without quoting a possible secret."""
    for component in (name for name in content if name not in NON_SERVER_KEYS):
        for key, value in content[component].items():
            if key == ACCOUNT and not has_only_secret_sources(value):  # the schema's message would show a password
                sources = SECRET_SOURCE_SCHEMA["description"]
                yield f"{component}.{ACCOUNT}: each value takes {sources}, as in {{password: env:PGPASSWORD}}"
            if isinstance(value, dict | list) and key not in ("keys", ACCOUNT, "pid_file", "port", *PLACES):
                yield f"{component}.{key}: it takes one line of text, no list or mapping"


def has_only_secret_sources(account: Any) -> bool:
    """Return whether each value of an account says where a secret is, and is not one itself."""
    return isinstance(account, dict) and all(
        re.search(SECRET_SOURCE_SCHEMA["pattern"], str(each)) for each in account.values()
    )


def contradictions(parts: Parts, only_read: bool = False) -> Iterator[str]:
    """Yield a line for each key that does not fit the others. Servers that are `only_read` need no `start`."""
    try:
        FileSettings(parts.content)  # reading the experiments' settings checks them
    except FileError as error:
        yield str(error)
    yield from server_keys.contradictions(parts.content)
    if not parts.in_cluster and any(part.place == CLUSTER for part in parts.values()):
        yield "it has servers in a cluster and outside; write a file for each"
    if parts.managed and any(part.place != MANAGED_ENDPOINT for part in parts.values()):
        yield "it has managed services and other servers; write a file for each"
    for part in parts.values():
        yield from _contradictions_in_entry(part, parts, only_read)
    yield from _mistakes_in_plugin_keys(parts)
    yield from path_mistakes.mistakes_in_paths(parts.paths, parts.namespaces)
    for name in parts.paths:
        if not re.fullmatch("[a-z][a-z0-9]{0,19}", name) or name in (LOCUSTFILE, *parts):
            yield f"paths.{name}: give it a name of its own, with up to 20 lower-case letters and digits"


def _contradictions_in_entry(part: Part, parts: Parts, only_read: bool) -> Iterator[str]:
    """Yield the contradictions within one entry."""
    component = part.component
    if part.place == MANAGED_ENDPOINT and component not in plugins.installed("stores"):
        yield f"{component}.{MANAGED_ENDPOINT}: only a store can be tested through an endpoint"
    if part.place in (MACHINES, PROCESSES) and not only_read:
        yield from _missing_commands(part)
    yield from _mistakes_in_addresses(part)
    if part.hand_over == "SIGUSR1" and part.place != CLUSTER:  # `hand_over` says how a leader is made to step down
        yield f"{component}.hand_over: outside a cluster it takes a command, not a signal"
    yield from _mistakes_in_secret_sources(part)
    for key in ("hand_over", "start", "stop", AFTER_START, FAILOVER):  # the keys that hold a command
        try:
            shlex.split(part.written.get(key, ""))
        except ValueError:
            yield f"{component}.{key}: close its quotes"
    yield from (f"{component}.{line}" for line in part.product.contradictions(part.written))
    yield from _unknown_libraries(part)
    if (account_owner := part.product.account_of) and account_owner not in parts:
        yield f"{component}: it uses the account of {account_owner}, so describe that too"


def _mistakes_in_addresses(part: Part) -> Iterator[str]:
    """Yield the mistakes in an entry's hosts and ports. `part.service` is the address that clients use."""
    component = part.component
    lists_several_hosts = "," in part.service
    if lists_several_hosts and not part.product.has_data:
        yield f"{component}.service: only a store takes a list; name one host"
    if lists_several_hosts and part.place == MANAGED_ENDPOINT and not part.product.endpoint_may_be_a_list:
        yield f"{component}.{MANAGED_ENDPOINT}: name one host, the one for writes"
    for unknown_server in sorted(ports_by_server(part.written).keys() - part.servers.keys()):
        yield f"{component}.port: {unknown_server} is not one of its {part.place}"
    addresses = [] if part.place == CLUSTER else [*part.service.split(","), *part.servers.values()]
    for address in addresses:
        if address and int(address.rpartition(":")[2]) > 65535:
            yield f"{component}: {address}: a port is at most 65535"


def _mistakes_in_secret_sources(part: Part) -> Iterator[str]:
    """Yield the mistakes in where an entry's secrets come from.

    Outside a cluster, `account` names their sources, as in `env:PGPASSWORD`. In a cluster, `keys` names the keys of
    Secrets, and `part.sources` has the Secret and the key of each.
    """
    component = part.component
    from_container = any(each.startswith("container:") for each in part.written.get(ACCOUNT, {}).values())
    if from_container and part.place != CONTAINERS:
        yield f"{component}.{ACCOUNT}: only containers have a container:VARIABLE; write env:VARIABLE or file:PATH"
    has_key_without_secret = any(not secret for secret, _key in part.sources.values())
    if has_key_without_secret:
        yield f"{component}.keys: name the Secret in {component}.secret, or write SECRET/KEY"
    if AFTER_START_INPUT in part.keys and AFTER_START not in part.written:
        yield f"{component}.keys.{AFTER_START_INPUT}: add the command that reads it, as {component}.{AFTER_START}"


def _mistakes_in_plugin_keys(parts: Parts) -> Iterator[str]:
    """Yield the mistakes in keys that other packages own. An entry point `chaosblink.file_checks` checks each."""
    for key in plugins.installed("file_checks"):
        if key in parts.content:
            yield from plugins.load("file_checks", key)(parts.content[key])


def _unknown_libraries(part: Part) -> Iterator[str]:
    """Yield a line for each client library in an entry that none of the store's test clients uses."""
    if (named := part.written.get(LIBRARIES_SETTING, NO_LIBRARY)) == NO_LIBRARY:
        return
    clients = (
        components.store_class(part.component).stock_clients if part.component in plugins.installed("stores") else ()
    )
    # A stock client is a test client with a library's default settings. Its name is the library's, up to a `+`.
    known_libraries = dict.fromkeys(client.partition("+")[0] for client in clients)
    for name in named.split(","):
        if name not in map(str.lower, known_libraries):
            remedy = (
                f"choose from [{', '.join(known_libraries)}], or write [] and test your application through `{PATHS}`"
            )
            yield f"{part.component}.{LIBRARIES_SETTING}: no stock client uses {name}; {remedy}"


def _missing_commands(part: Part) -> Iterator[str]:
    """Yield what an entry lacks to find and to start its servers."""
    commands = [key for key in ("pid_file", "start", "stop") if key in part.written]
    if "unit" in part.written and commands:
        yield f"{part.component}.{commands[0]} is not used with a unit; remove one of them"
    if "unit" not in part.written and not {"pid_file", "start"} <= {*commands}:
        yield f"{part.component}: add the servers' systemd `unit`, or their `pid_file` and a `start` command"
    # Several processes on this machine need different units or pid files, so `{name}` must stand for the server's name.
    has_placeholder = "{name}" in str(part.written.get("unit", part.written.get("pid_file")))
    if part.place == PROCESSES and len(part.servers) > 1 and not has_placeholder:
        yield f"{part.component}: write {{name}} in its unit or pid_file, where the servers differ"
