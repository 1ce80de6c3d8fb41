"""The Chaos Toolkit action of `chaosblink watch`: lets the user's maintenance begin, and records what it does.

The maintenance runs in another process, and reports through a folder, the mailbox. Its output goes to the round's
timeline, with each server's version and start time before and after it.

The timeline treats the maintenance as a fault, which is `injecting`, has `bitten` (taken effect), and is `reverted`.
A store is *unseen*, or out of our sight, if the maintenance has moved it or locked us out.
"""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import partial
from math import inf

from chaosblink import components, probes
from chaosblink.activities import errors_fail_activity
from chaosblink.components.other_servers import SERVERS_KEY, is_other_server
from chaosblink.history import MAINTENANCE
from chaosblink.injection.round_timeline import TO_USER, add_event
from chaosblink.instances import PlatformError, Services
from chaosblink.judgement.checkers.maintenance import server_changes
from chaosblink.maintenance import mailbox, unseen_stores
from chaosblink.maintenance.listener import MailboxListener
from chaosblink.maintenance.server_snapshots import snapshot_servers
from chaosblink.platforms import Target, logs, open_target
from chaosblink.platforms.file import rotation
from chaosblink.platforms.file_target import FileTarget
from chaosblink.platforms.hosts.engine import Container
from chaosblink.platforms.hosts.target import HostsTarget
from chaosblink.waiting import Timeout, repeating_in_background, until

RELOCATE_EVERY_S = 1.0
"""Seconds between two looks at the containers, because a new one may have another address."""
_LOOK_EVERY_S = 3.0
"""Seconds between two looks for stores that are out of our sight, while some server is not back."""
_REPORT_EVERY_S = 30.0
"""Seconds between two lines about the servers that are not back."""
_REREAD_EVERY_S = 0.2
"""Seconds between two looks at the files of certificates."""


def watch(longest_s: float, redundant_within: float) -> None:
    """Let the maintenance begin, record it for up to `longest_s`, and wait until every server is in service."""
    with errors_fail_activity():
        target = open_target()
        folder = mailbox.current_folder()
        if folder is None or any((folder / name).exists() for name in (mailbox.READY, mailbox.CLOSED)):
            raise PlatformError("no maintenance is waiting for this round: use `chaosblink watch`")
        folder.mkdir(mode=0o700, exist_ok=True)
        before = snapshot_servers(target)
        add_event(MAINTENANCE, {"before": before})
        services = target.services() if isinstance(target, FileTarget) else {}
        listener = MailboxListener(folder, _platform_secrets(target), services)

    # As a fault, it may hit any server, and it begins as soon as we are ready for it.
    fault = {"id": MAINTENANCE, "fault": MAINTENANCE, "selector": f"{SERVERS_KEY}/*", "victims": []}
    for event in ("injecting", "bitten"):
        add_event("fault", fault | {"event": event}, listener.ready_at_ns)
    with _following_replacements(target, services):
        listener.listen(longest_s)  # lets the maintenance begin, and records it until it ends
        add_event("fault", fault | {"event": "reverted"})
        with suppress(PlatformError):  # if a host or cluster does not answer, the round's later reads report that
            _wait_until_redundant(target, redundant_within)

    with errors_fail_activity():
        _renew_certificates(services)
        after = snapshot_servers(target)
        add_event(MAINTENANCE, {"after": after})
    # Only now do we know the victims: the servers that have changed. Their keys are COMPONENT/NAME.
    victims = list(dict.fromkeys(key.partition("/")[2] for key in server_changes(before, after)))
    add_event("fault", fault | {"event": "bitten", "victims": victims}, listener.ready_at_ns)


@contextmanager
def _following_replacements(target: Target, services: Services) -> Iterator[None]:
    """Keep our container addresses and our copies of certificates up to date, since the maintenance may replace both.

    Each of the two chores ignores the errors that are listed with it, and tries again at its next turn.
    """
    with (
        repeating_in_background(
            partial(_refresh_container_addresses, target), RELOCATE_EVERY_S, PlatformError, ends_within=10
        ),
        repeating_in_background(partial(_renew_certificates, services), _REREAD_EVERY_S, OSError, ValueError),
    ):
        yield


def _wait_until_redundant(target: Target, within: float) -> None:
    """Wait until every server is in service, except those of unseen stores. Tell the user what is still missing."""
    unseen: list[str] = []  # their names, which a background thread keeps up to date
    why = ""  # what was missing at the last look
    began = time.monotonic()
    reported_at = -inf

    def refresh_unseen() -> None:
        unseen[:] = unseen_stores.find_unseen_stores(target)

    def is_redundant() -> bool:
        nonlocal why, reported_at
        now = time.monotonic()
        if why and now > reported_at + _REPORT_EVERY_S:
            reported_at = now
            left_s = within - (now - began)
            _tell_user(f"waiting up to {left_s:.0f} s for every server to be back: {why}")
        why = _why_not_redundant(target, unseen)
        return not why

    # A timeout is no error here: the promise about redundancy is judged later, from the timeline.
    with repeating_in_background(refresh_unseen, _LOOK_EVERY_S), suppress(Timeout):
        until(is_redundant, within, "every server is back", every=0.2)
    for line in unseen_stores.unlisted_member_warnings(target, unseen):
        _tell_user(f"warning: {line}")


def _tell_user(text: str) -> None:
    """Add a line to the timeline, which the run then prints."""
    add_event("mark", {"text": text, TO_USER: True})


def _why_not_redundant(target: Target, unseen: list[str]) -> str:
    """Return what keeps the servers that are in sight from being redundant, and note it on the timeline."""
    if not unseen:
        return probes.wait_for_redundancy(SERVERS_KEY, _LOOK_EVERY_S)
    others = [
        components.for_target(target, name)
        for name in target.components()
        if components.store_served_by(name) not in unseen
    ]
    why = "; ".join(line for each in others for line in each.troubles())
    add_event(
        "redundant", {"component": SERVERS_KEY, "redundant": not why, "why": why or "those in sight are in service"}
    )
    return why


def _platform_secrets(target: Target) -> list[str]:
    """Return the secrets of a file's accounts and servers. Those of other platforms are always removed."""
    if not isinstance(target, FileTarget):
        return []
    own = {secret for each in target.instances() for secret in target.own_secrets(each)}
    return [*logs.secrets_of(target.services()), *own]


def _renew_certificates(services: Services) -> None:
    for service in services.values():
        rotation.renew_certificates(service)


def _refresh_container_addresses(target: Target) -> None:
    """Look up the address of each container again, because the maintenance may have replaced it."""
    if isinstance(target, HostsTarget):
        for name, (component, server) in target.servers.items():
            if isinstance(server, Container) and not is_other_server(component):
                with suppress(PlatformError):  # it is being replaced
                    target.relocate(name)
