"""Tries a platform file without a fault: every server answers, writes reach the leader and can be removed again."""

from __future__ import annotations

import re
import secrets
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field

from chaosblink.clients.described import SERVERS, Identity, Settings
from chaosblink.instances import PlatformError
from chaosblink.platforms.kubernetes.described import DescribedTarget
from chaosblink.runs.described import roles, routes

REMEDIES = {
    "(?i)password|WRONGPASS|NOAUTH|authenticat|role .* does not exist|:40[01]$": "correct the account in its Secret",
    "database .* does not exist": "set dbname",
    "permission denied": "let the account create tables, or name another",
    "(?i)NOPERM|no permissions": "allow the user ROLE, INFO, RPUSH, LRANGE and DEL on chaos:*",
    "403 Forbidden": "give the token the policy for chaos/*, and check mount",
    "(?i)certificate|ssl|tls|reset by peer|closed by server|400 Bad": "check ca.crt, and for Redis tls.crt and tls.key",
    "(?i)time ?out|timed out|unreachable": "let the namespace chaosblink pass your NetworkPolicies",
    "(?i)refused": "check the port",
    "404 Not Found|:404$": "check issuer or mount",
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


def examine(target: DescribedTarget, kinds: list[str]) -> dict[str, Checked]:
    """Try the servers of these kinds, and the test users, who log in during every experiment."""
    found = {kind: _servers(target, kind) for kind in kinds}
    if "identity" in target.parts:
        checked = found.setdefault("identity", Checked())
        try:
            if not checked.problems:
                Identity(routes.clients(target, "identity", "check", target.state), "").log_in()
        except Exception as error:  # client libraries raise their own types
            checked.problems.append(_line("identity", error))
    return found


def _servers(target: DescribedTarget, kind: str) -> Checked:
    instances = target.instances(kind)
    checked, agents = Checked(len(instances)), target.agent_addresses()
    if bare := sorted({one.node for one in instances} - set(agents)):
        checked.problems.append(f"{kind}: no agent is ready on {', '.join(bare)}; run `chaosblink allow` again")
    try:
        spec = routes.clients(target, kind, f"check-{secrets.token_hex(4)}", target.state)
        servers = SERVERS[kind](spec, routes.store(kind))
        seen = roles.steady(lambda: roles.look(target, kind, servers, len(instances)))
        checked.problems += _amiss(kind, seen)
        if not seen.amiss and not isinstance(servers, Identity):
            servers.check(seen.leaders[0])
            checked.version, checked.settings = servers.version(seen.leaders[0]), servers.settings(seen.leaders[0])
    except Exception as error:  # client libraries raise their own types
        checked.problems.append(_line(kind, error))
    return checked


def _amiss(kind: str, seen: roles.Look) -> Iterator[str]:
    """Yield one line for all servers that need the same remedy. Without answers, a missing leader is no news."""
    by_remedy = defaultdict(list)
    for line in seen.amiss:
        if not line.endswith("servers lead") or all(seen.roles.values()):
            by_remedy[_remedy(line)].append(line)
    for remedy, (first, *others) in by_remedy.items():
        yield f"{kind}: {first}{f', and {len(others)} more' if others else ''}; {remedy}"


def _line(kind: str, error: Exception) -> str:
    text = roles.one_line(error)
    if isinstance(error, PlatformError):
        return text if text.startswith(kind) else f"{kind}: {text}"
    return f"{kind}: {text}; {_remedy(text)}"


def _remedy(text: str) -> str:
    return next((fix for pattern, fix in REMEDIES.items() if re.search(pattern, text)), "see its entry and its Secret")
