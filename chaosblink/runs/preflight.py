"""Tries a platform file without a fault: every server answers, writes reach the leader and can be removed again."""

from __future__ import annotations

import asyncio
import re
import secrets
from collections import defaultdict
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field

from chaosblink import components
from chaosblink.clients import routes, stores
from chaosblink.clients.openid import OpenIdPath
from chaosblink.clients.stores import Settings
from chaosblink.components.foreign import Foreign, one_line
from chaosblink.instances import PlatformError
from chaosblink.platforms.kubernetes.described import refuse
from chaosblink.platforms.kubernetes.described_target import DescribedTarget
from chaosblink.waiting import Timeout, until

STEADY_WITHIN_S = 20.0
LOGIN_WITHIN_S = 20.0
REMEDIES = {
    "(?i)password|WRONGPASS|NOAUTH|authenticat|role .* not exist|:40[01][)]?$": "correct the account in its Secret",
    "database .* does not exist": "set dbname",
    "permission denied": "let the account create tables, or name another",
    "(?i)NOPERM|no permissions": "allow the user ROLE, INFO, RPUSH, LRANGE and DEL on chaos:*",
    "403 Forbidden": "give the token the policy for chaos/*, and check mount",
    "(?i)certificate|ssl|tls|reset by peer|closed by server|400 Bad": "check ca.crt, and any tls.crt and tls.key",
    "(?i)time ?out|timed out|unreachable": "let the namespace chaosblink pass your NetworkPolicies",
    "(?i)refused": "check the port",
    "404 Not Found|:404[)]?$": "check issuer or mount",
    "sealed": "unseal it",
    "servers lead": "the selector must name exactly one leader and its followers",
    "detached|not ready|servers run": "repair it, or leave it out of the selector",
}
"""What to do about an error; the first pattern that it contains counts."""


@dataclass(slots=True)
class Checked:
    """What the servers of one kind have told, and one line for each problem."""

    servers: int = 0
    version: str = ""
    settings: Settings = field(default_factory=dict)
    problems: list[str] = field(default_factory=list)


def tried(target: DescribedTarget, progress: Callable[[str], None]) -> dict[str, Checked]:
    """Return what each kind of server has told; PlatformError with a line for each problem."""
    found: dict[str, Checked] = {}
    for kind in sorted(target.parts, key=lambda kind: bool(components.KNOWN[kind].elected_by)):
        if not found.get(components.KNOWN[kind].elected_by, Checked()).problems:  # they would only be repeated
            found[kind] = _servers(target, kind)
    for kind, each in found.items():
        works = "; writes reach the leader and can be removed" * bool(stores.kind(kind))
        works += "; logins work" * (kind == "identity")
        settings = ", ".join(f"{name} {value}" for name, value in each.settings.items())
        if not each.problems:
            progress(f"{kind}: {each.servers} in service{works}{f' ({settings})' if settings else ''}")
    refuse(line for each in found.values() for line in each.problems)
    return found


def _servers(target: DescribedTarget, kind: str) -> Checked:
    instances = target.instances(kind)
    checked, servers = Checked(len(instances)), Foreign(target, components.KNOWN[kind])
    if bare := sorted({one.node for one in instances} - set(target.agent_addresses())):
        checked.problems.append(f"{kind}: no agent is ready on {', '.join(bare)}; run `chaosblink allow` again")
    try:
        spec = routes.clients(target, f"check-{secrets.token_hex(4)}", target.state, [])
        with suppress(Timeout):  # one slow answer decides nothing
            until(lambda: not servers.troubles(), STEADY_WITHIN_S, f"{kind} is steady", every=1.0)
        if troubles := list(_by_remedy(kind, servers.troubles())):
            checked.problems += troubles
        elif kind == "identity" and spec.openid:  # once each, because a stream of wrong passwords could lock them out
            asyncio.run(OpenIdPath(spec.openid).try_each(LOGIN_WITHIN_S))
        elif stores.kind(kind):
            [leader] = [each for each in instances if servers.role(each) == servers.leading]
            [store] = [stores.of(spec, name) for name in stores.written_to(spec) if name.partition("-")[0] == kind]
            store.check(leader)
            checked.version, checked.settings = store.version(leader), store.settings(leader)
    except Exception as error:  # client libraries raise their own types
        checked.problems.append(_line(kind, error))
    return checked


def _by_remedy(kind: str, troubles: list[str]) -> Iterator[str]:
    """Yield one line for all servers that need the same remedy."""
    by_remedy = defaultdict(list)
    for line in troubles:
        by_remedy[_remedy(line)].append(line)
    for remedy, (first, *others) in by_remedy.items():
        yield f"{kind}: {first}{f', and {len(others)} more' if others else ''}; {remedy}"


def _line(kind: str, error: Exception) -> str:
    text = one_line(error)
    if isinstance(error, PlatformError):
        return text if text.startswith(kind) else f"{kind}: {text}"
    return f"{kind}: {text}; {_remedy(text)}"


def _remedy(text: str) -> str:
    return next((fix for pattern, fix in REMEDIES.items() if re.search(pattern, text)), "see its entry and its Secret")
