"""The conformance rule that names the members which a platform file lacks. It appears only when it objects."""

from __future__ import annotations

from collections.abc import Callable

from chaosblink.components.rules import TAKEOVER, Found, NotApplicable, Rule, Servers
from chaosblink.discovery.members import compare_members


def members_rule(kind: str, title: str, experiment: str, check: Callable[[Servers], Found] | None = None) -> Rule:
    """Return a component's rule. Its words also fit `--from`, which lists the servers without a file."""
    effect = "a server that was not read may take over, or may be unable to"
    fix = "list it in a platform file, or count it in `unlisted` there if it never takes over"
    return Rule(
        f"{kind}-members", TAKEOVER, f"Every {title} server is listed", effect, fix, experiment, check or _members
    )


def _members(servers: Servers) -> Found:
    if not servers.parts or servers.is_endpoint:
        raise NotApplicable
    unlisted, unmatched = compare_members(
        servers.component, [one for one, said in servers.answers.items() if said.role]
    )
    if (surplus := len(unlisted) - len(unmatched)) <= servers.unlisted:
        raise NotApplicable
    yield f"the list of servers lacks {f'{surplus} of ' if unmatched else ''}{', '.join(map(str, unlisted))}"
