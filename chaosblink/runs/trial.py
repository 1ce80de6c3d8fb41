"""Tries the paths and locustfile of a platform file. A problem quotes the server, and never a secret."""

from __future__ import annotations

import asyncio
from collections.abc import Callable

import aiohttp

from chaosblink.clients import workload
from chaosblink.clients.connections import Attempt, Refused
from chaosblink.clients.https.own_path import HttpPath
from chaosblink.clients.quotes import unanswered
from chaosblink.clients.spec import PathSpec, Spec
from chaosblink.components.advice import PlaceAdvice
from chaosblink.history import OWN_PATH, store_of
from chaosblink.platforms.file_target import FileTarget
from chaosblink.platforms.platform_file import seconds
from chaosblink.runs import locustfiles
from chaosblink.runs.streams import own_locustfile


def application(target: FileTarget, progress: Callable[[str], None]) -> list[str]:
    """Try each path and the locustfile; return a line for each that fails."""
    problems = []
    if target.parts.paths:
        spec = workload.clients(target, "check", target.state, [])
        for path in workload.own_paths(spec):
            name = f"paths.{store_of(path.path).removeprefix(OWN_PATH)}"
            if problem := asyncio.run(_path(spec, path, getattr(target, "advice", PlaceAdvice()))):
                problems.append(f"{name}: {problem}")
            else:
                progress(f"{name}: answers as expected")
    if locustfile := own_locustfile():
        bound_s = min(seconds(part.back_within) for part in target.parts.values()) if target.parts else 30
        problems += locustfiles.problems(locustfile, bound_s, progress)
    return problems


async def _path(spec: Spec, path: PathSpec, advice: PlaceAdvice) -> str:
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
            return unanswered(error, "use http, or a certificate of a public CA")
        return ""
    if attempt.step == "connect":
        return f"no connection within {attempt.deadline_s:g} s; check url, and {advice.if_unreachable}"
    return f"the server accepts the connection, but does not answer within {attempt.deadline_s:g} s"
