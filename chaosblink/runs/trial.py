"""Tries the logins, paths and locustfile of a platform file. A problem quotes the server, and never a secret."""

from __future__ import annotations

import asyncio
import re
from collections.abc import Callable

import aiohttp

from chaosblink.clients import routes
from chaosblink.clients.connections import Attempt, Refused
from chaosblink.clients.https.own_path import HttpPath
from chaosblink.clients.spec import OpenIdRoute, PathSpec, Spec
from chaosblink.history import OWN_PATH, store_of
from chaosblink.platforms.kubernetes.described_target import DescribedTarget
from chaosblink.platforms.platform_file import seconds
from chaosblink.products.identity.login import LoginFailed, Request, check
from chaosblink.products.identity.openid import OpenIdPath
from chaosblink.products.identity.server import discovery
from chaosblink.runs import locustfiles
from chaosblink.runs.streams import own_locustfile

REACHED_WITHIN_S = LOGIN_WITHIN_S = 20.0
POLICIES = "let the namespace chaosblink pass your NetworkPolicies"
ROLE = "give the user of login_client_token the role IAM_LOGIN_CLIENT"
REMEDIES = {
    "unable to set instance": "set issuer to a domain of the ZITADEL instance",
    "^discovery:404": "check issuer",
    r"invalid.client|client not found|App\.NotFound": "correct client_id or client_secret in its Secret",
    "unsupported_grant_type|unauthorized_client": "allow this client the password grant; ZITADEL has none, and needs "
    "login_client_token or `login: forms`",
    "not fully set up": "log in as this user once, and complete the required actions",
    "locked|disabled": "unlock or enable this user",
    "invalid (user )?credentials|password is invalid|invalid.*password": "correct username and password in its Secret",
    "^authorize:.*redirect_uri": "register redirect_uri with the application",
    "^session:401": "correct login_client_token in its Secret",
    "^session:40[34].*(membership|permission)": ROLE,
    "user (could )?not (be )?found": "write the user's whole login name in its Secret",
    "^callback:403": f"{ROLE}, or set login_client_id to that user's id",
    "^forms:another-step": "complete that step for this user, or set `login: api`",
    "^authorize:no-forms": "this application uses login v2, which needs login_client_token instead of `login: forms`",
    "^page:": "check login_service, and the logs of its pods",
}
"""What to do about `STEP:STATUS the provider's words`; the first pattern that they contain counts."""


def logins(route: OpenIdRoute) -> tuple[list[str], dict[str, str]]:
    """Log each test user in once; return a line for the first who fails, and how they log in."""
    provider = OpenIdPath(route)
    problem = asyncio.run(_logins(provider, route))
    return ([f"identity: {problem}"], {}) if problem else ([], {"through": provider.way})


async def _logins(provider: OpenIdPath, route: OpenIdRoute) -> str:
    attempt, who = Attempt("check", 0, 0, LOGIN_WITHIN_S, step="discovery"), ""
    try:
        found = await asyncio.wait_for(
            provider.ask(Request("discovery", "GET", discovery(route.issuer))), REACHED_WITHIN_S
        )
        check("discovery", found)
        for number, account in enumerate(provider.accounts, start=1):
            who = f"test user {number} cannot log in: "
            await asyncio.wait_for(provider.log_in_and_out(account, attempt), LOGIN_WITHIN_S)
    except LoginFailed as error:
        said = provider.without_secrets(error.said)
        fitting = (fix for pattern, fix in REMEDIES.items() if re.search(pattern, f"{error} {said}", re.IGNORECASE))
        return "; ".join(filter(None, (who + str(error) + (f' "{said}"' if said else ""), next(fitting, ""))))
    except TimeoutError:
        if not who:
            return f"its pods answer, but its Service does not; check service, and {POLICIES}"
        if attempt.step == "page":
            return f"{who}login_service does not answer; check its pods, and {POLICIES}"
        return f"{who}the provider is reachable, but the step `{attempt.step}` got no answer in {LOGIN_WITHIN_S:g} s"
    except (aiohttp.ClientError, OSError, ValueError) as error:
        return f"{who}{attempt.step}: {_unanswered(error, 'check ca.crt')}"
    finally:
        await provider.close()
    return ""


def _unanswered(error: Exception, about_tls: str) -> str:
    """Return why a request got no answer, without its URL, which may contain a secret."""
    if isinstance(error, aiohttp.ClientConnectorCertificateError):
        return f"{error.certificate_error}; {about_tls}"
    if isinstance(error, aiohttp.ClientConnectorDNSError):
        return f"the name {error.host} is unknown in the run's pod; write a Service as NAME.NAMESPACE"
    if isinstance(error, aiohttp.ClientConnectorError):
        if isinstance(error.os_error, ConnectionRefusedError):
            return f"{error.host} refuses connections to port {error.port}; check the port"
        return f"no connection to {error.host}: {error.os_error}"
    return f"the connection ended without a valid answer ({type(error).__name__})"


def application(target: DescribedTarget, progress: Callable[[str], None]) -> list[str]:
    """Try each path and the locustfile; return a line for each that fails."""
    problems = []
    if target.parts.paths:
        spec = routes.clients(target, "check", target.state, [])
        for path in routes.own_paths(spec):
            name = f"paths.{store_of(path.path).removeprefix(OWN_PATH)}"
            if problem := asyncio.run(_path(spec, path)):
                problems.append(f"{name}: {problem}")
            else:
                progress(f"{name}: answers as expected")
    if locustfile := own_locustfile():
        bound_s = min(seconds(part.back_within) for part in target.parts.values()) if target.parts else 30
        problems += locustfiles.problems(locustfile, bound_s, progress)
    return problems


async def _path(spec: Spec, path: PathSpec) -> str:
    client = HttpPath(spec, path)
    for _ in range(2):  # one slow answer decides nothing
        attempt = Attempt("check", 0, 0, path.deadline_ms / 1000)
        try:
            await asyncio.wait_for(client.operate(attempt), attempt.deadline_s)
        except TimeoutError:
            continue
        except Refused:
            return client.last_refusal
        except (aiohttp.ClientError, OSError, ValueError) as error:
            return _unanswered(error, "use http, or a certificate of a public CA")
        return ""
    if attempt.step == "connect":
        return f"no connection within {attempt.deadline_s:g} s; check url, and {POLICIES}"
    return f"the server accepts the connection, but does not answer within {attempt.deadline_s:g} s"
