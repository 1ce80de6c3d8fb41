"""Proposes the entry for one group of pods, in the YAML platform file that `chaosblink describe` prints.

A group is the pods of one cluster of servers. Its entry says how to find them (`namespace`, `selector`, `port`), how
clients reach them (`service`), and how to log in. The group's `installer` is the chart or operator that made it, and
`components.entry_class` tells which keys a kind of server takes.
"""

from __future__ import annotations

from typing import Any

from chaosblink import components
from chaosblink.discovery import pod_accounts as accounts
from chaosblink.discovery.pod_group import PodGroup
from chaosblink.discovery.pod_login_page import login_page_service
from chaosblink.discovery.pod_search import (
    declared_ports,
)
from chaosblink.discovery.pod_services import best_service


def proposed_entry(group: PodGroup) -> dict[str, Any]:
    """Return a group's entry for the platform file."""
    return entry_and_comments(group)[0]


def entry_and_comments(group: PodGroup) -> tuple[dict[str, Any], dict[str, str]]:
    """Return a group's entry, and a comment for each of its keys."""
    entry: dict[str, Any] = {"namespace": group.namespace}
    comments = {}
    entry["selector"], comments["selector"] = group.selector()
    if group.port != components.SERVER_CLASSES[group.kind].port:
        entry["port"] = group.port

    containers = group.pods[0]["spec"]["containers"]
    container = next((each for each in containers if each["name"] == group.container), containers[0])
    port_identifies_container = [each for each in containers if group.port in declared_ports(each)] == [container]
    if len(containers) > 1 and not port_identifies_container:
        entry["container"] = container["name"]

    schema = components.entry_class(group.kind)
    if schema.has_service:
        service, comments["service"] = best_service(group)
        if service:
            entry["service"] = service
    if schema.account_of:  # a pooler uses the account of its database
        return entry, comments

    login_service, comments["login_service"] = login_page_service(group)
    if login_service:
        entry["login_service"] = login_service
    account, account_comments = accounts.propose_account(group, container, entry.get("service", ""))
    entry |= account
    comments |= account_comments
    if wait_s := group.installer.failover_wait_s:
        entry["back_within"] = f"{2 * wait_s}s"  # the longest acceptable outage
        comments["back_within"] = f"a guess: by default, it waits for up to {wait_s} s before it fails over"
    return entry, comments
