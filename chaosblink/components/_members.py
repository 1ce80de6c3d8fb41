"""The conformance rule that names the members which a platform file lacks. It appears only when it objects."""

from __future__ import annotations

from dataclasses import replace

from chaosblink.components._discovery import differences
from chaosblink.components.rules import Found, NotApplicable, Rule, Servers


def members_rule(in_service: Rule, title: str) -> Rule:
    """Return the rule for the component that has this rule about being in service."""
    return replace(
        in_service,
        name=f"{in_service.component}-members",
        title=f"The platform file names every {title} server",
        effect="a server that was not read may take over, or may be unable to",
        fix="add it to the platform file, or count it in `unlisted` if it never takes over",
        check=_members,
    )


def _members(servers: Servers) -> Found:
    if not servers.parts or servers.is_endpoint:
        raise NotApplicable
    unlisted, unmatched = differences(servers.component, [one for one, said in servers.answers.items() if said.role])
    if (surplus := len(unlisted) - len(unmatched)) <= servers.unlisted:
        raise NotApplicable
    yield f"the platform file lacks {f'{surplus} of ' if unmatched else ''}{', '.join(map(str, unlisted))}"
