"""Follows host names, because a provider or Consul fails over by giving a name another address.

An application asks the name server for each connection. Our clients would then measure this machine's resolver, and a
slow one would stall them. A thread therefore asks again and again, and a connection takes its latest answer.
"""

from __future__ import annotations

import ipaddress
import os
import socket
import threading
import time
from contextlib import suppress

from chaosblink.instances import LISTED, Service

ASK_EVERY_S = 0.25
"""Seconds between an answer and the next question. An outage may seem longer by this much."""
NO_SUCH_NAME = (socket.EAI_NONAME, socket.EAI_NODATA)

_answers: dict[str, list[str]] = {}
_followers: dict[str, threading.Thread] = {}
os.register_at_fork(after_in_child=_answers.clear)
os.register_at_fork(after_in_child=_followers.clear)


def is_address(host: str) -> bool:
    """Return whether a host is an IP address."""
    with suppress(ValueError):
        return bool(ipaddress.ip_address(host))
    return False


def prepare(*hosts: str) -> None:
    """Wait for a first answer about each name, so that `addresses` never waits. It starts no thread."""
    for host in hosts:
        if host and not is_address(host) and host not in _answers:
            _ask(host)


def looked_up(host: str) -> list[str]:
    """Return a host's addresses like `addresses`, but without starting a thread that keeps them fresh."""
    prepare(host)
    return _answers.get(host, [host])


def addresses(host: str) -> list[str]:
    """Return a host's latest addresses, those of IPv4 if it has any; none if the name does not exist."""
    if not host or is_address(host):
        return [host]
    prepare(host)
    if host not in _followers:
        follower = threading.Thread(target=_follow, args=(host,), daemon=True)
        if _followers.setdefault(host, follower) is follower:
            follower.start()
    return _answers[host]


def address(host: str) -> str:
    """Return the first of a host's `addresses`; OSError if it has none."""
    if latest := addresses(host):
        return latest[0]
    raise socket.gaierror(socket.EAI_NONAME, f"{host} has no address")


def certified(service: Service, at: str, port: int, usual: str) -> str:
    """Return the name that the certificate of the server at this address and port must have.

    That is `usual`, unless the service lists several hosts: each of those has a certificate for its own name.
    """
    entrances = service.entrances
    if not service.has(LISTED) or usual != entrances[0][0]:
        return usual
    return next((host for host, own_port in entrances if own_port == port and at in (host, *addresses(host))), usual)


def _follow(host: str) -> None:
    while True:
        _ask(host)
        time.sleep(ASK_EVERY_S)


def _ask(host: str) -> None:
    """Store the resolver's answer. If it gives none, the last one stays: our resolver must not decide a verdict."""
    try:
        records = socket.getaddrinfo(host, None, type=socket.SOCK_STREAM)
    except (OSError, UnicodeError) as error:
        _answers[host] = [] if getattr(error, "errno", None) in NO_SUCH_NAME else _answers.get(host, [])
        return
    family = min(each[0] for each in records)
    _answers[host] = list(dict.fromkeys(str(each[4][0]) for each in records if each[0] == family))
