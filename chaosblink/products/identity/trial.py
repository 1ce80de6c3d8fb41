"""Tries each test user's login before a run, and tells the user what to correct if one fails.

A message quotes the provider's own words, and never a secret.
"""

from __future__ import annotations

import asyncio
import re

import aiohttp

from chaosblink.clients.quotes import NETWORK_POLICY_ADVICE, why_unanswered
from chaosblink.products.identity.login import LoginFailed, Request, raise_unless_ok
from chaosblink.products.identity.login_path import unrecorded_attempt
from chaosblink.products.identity.openid import OpenIdPath
from chaosblink.products.identity.openid_steps import VIA_PASSWORD_GRANT
from chaosblink.products.identity.route import OpenIdRoute
from chaosblink.products.identity.server import discovery_path

REACHED_WITHIN_S = LOGIN_WITHIN_S = 20.0
MIN_ZITADEL_USERS = 10
_GRANT_ROLE = "give the user of login_client_token the role IAM_LOGIN_CLIENT"
REMEDIES = {
    "unable to set instance": "set issuer to a domain of the ZITADEL instance",
    "^discovery:404": "check issuer",
    r"invalid.client|client not found|App\.NotFound": "correct client_id or client_secret in its Secret",
    "unsupported_grant_type|unauthorized_client": "allow this client the password grant; ZITADEL has none, and needs "
    "`login: forms`, login_service or login_client_token",
    "not fully set up": "log in as this user once, and complete the required actions",
    "locked|disabled": "unlock or enable this user",
    "invalid (user )?credentials|password is invalid|invalid.*password|failed to authenticate": (
        "correct username and password in its Secret"
    ),
    # Login v2 says the same if its database fails, so this refusal cannot count towards a lockout.
    "could not create session": "correct username and password in its Secret, or see ZITADEL's log",
    "^authorize:.*redirect_uri": "register redirect_uri with the application",
    "^session:401": "correct login_client_token in its Secret, or repeat `set-up`, whose token lasts a day",
    "^session:40[34].*(membership|permission)": _GRANT_ROLE,
    "user (could )?not (be )?found": "write the user's whole login name in its Secret",
    "^callback:403": f"{_GRANT_ROLE}, or set login_client_id to that user's id",
    "^forms:another-step": "complete that step for this user, or set `login: api`",
    "has no action|:no-(result|redirect)": "set `login: api` until BlinkChaos knows its forms",
    "^page:404": "set login_service to ZITADEL's login v2",
    "^(page|script|name):": "check login_service, and the logs of login v2",
}
"""The remedy for a failed login, by a pattern for `STEP:STATUS message`. The first one that matches counts."""


def try_all_logins(route: OpenIdRoute) -> tuple[list[str], dict[str, str]]:
    provider = OpenIdPath(route)
    problem = asyncio.run(_first_login_problem(provider, route))
    return ([f"identity: {problem}"], {}) if problem else ([], {"through": provider.via})


def warn_of_too_few_users(route: OpenIdRoute, learned: dict[str, str]) -> list[str]:
    """Return a warning if ZITADEL has few test users: each password check reads all of that user's earlier ones."""
    # `learned` comes from `try_all_logins`. ZITADEL has no password grant, so that means another provider.
    if learned.get("through", VIA_PASSWORD_GRANT) == VIA_PASSWORD_GRANT:
        return []
    if (users := len(OpenIdPath(route).accounts)) >= MIN_ZITADEL_USERS:
        return []
    advice = f"list at least {MIN_ZITADEL_USERS} test users instead of {users}, and replace them after a day of runs"
    return [f"identity: each login makes a user of ZITADEL slower; {advice}"]


async def _first_login_problem(provider: OpenIdPath, route: OpenIdRoute) -> str:
    attempt = unrecorded_attempt("check", LOGIN_WITHIN_S)
    attempt.step = "discovery"  # each request of a login updates this, so that a message can name the step
    failing_user = ""  # the beginning of a message; empty until the provider has answered
    try:
        configuration = await asyncio.wait_for(
            provider.ask(Request("discovery", "GET", discovery_path(route.issuer))), REACHED_WITHIN_S
        )
        raise_unless_ok("discovery", configuration)
        for number, account in enumerate(provider.accounts, start=1):
            failing_user = f"test user {number} cannot log in: "
            await asyncio.wait_for(provider.log_in_and_out(account, attempt), LOGIN_WITHIN_S)
    except LoginFailed as error:
        message = provider.without_secrets(error.said)  # the provider's own words; the error itself reads `STEP:STATUS`
        remedies = (fix for pattern, fix in REMEDIES.items() if re.search(pattern, f"{error} {message}", re.IGNORECASE))
        problem = f'{failing_user}{error} "{message}"' if message else f"{failing_user}{error}"
        return "; ".join(filter(None, (problem, next(remedies, ""))))
    except TimeoutError:
        if not failing_user:
            return f"its pods answer, but its Service does not; check service, and {NETWORK_POLICY_ADVICE}"
        if attempt.step == "page":
            return f"{failing_user}login_service does not answer; check its pods, and {NETWORK_POLICY_ADVICE}"
        timed_out = f"the step `{attempt.step}` got no answer in {LOGIN_WITHIN_S:g} s"
        return f"{failing_user}the provider is reachable, but {timed_out}"
    except (aiohttp.ClientError, OSError, ValueError) as error:
        return f"{failing_user}{attempt.step}: {why_unanswered(error, 'check ca.crt')}"
    finally:
        await provider.close()
    return ""
