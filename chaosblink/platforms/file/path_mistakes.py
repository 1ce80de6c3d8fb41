"""Finds the mistakes in a platform file's `paths` that its JSON Schema misses. Each becomes one line for the user.

A path is an HTTP request to the user's own application, which we repeat during a fault. It may have two more requests:
a `login` that comes first, and a `read_back` that later looks for each acknowledged write. A secret in them is written
as its source, such as `env:TOKEN`. `namespaces` are those of the file's servers, and empty outside a cluster.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any

from chaosblink.components.entry import CA_CERT_KEY
from chaosblink.history import READ_BACK_KEY
from chaosblink.platforms.file.path_keys import (
    ACCOUNT,
    ASSIGNED_ID_PLACEHOLDER,
    CLUSTER_SOURCE,
    HEADER_WITH_SOURCE,
    HEADERS,
    ID_PLACEHOLDER,
    LOCATION_PLACEHOLDER,
    LOGIN,
    LOGIN_PLACEHOLDER,
    NOT_FOUND_STATUSES,
    SOURCE_IN_BODY,
    Paths,
    Request,
    requests_of,
)
from chaosblink.platforms.file.place_keys import SECRET_SOURCE_SCHEMA

CLIENT_CERTIFICATE_KEYS = ("tls.crt", "tls.key")
"""The values of a path's `account` that make up a client certificate."""
SET_BY_CLIENT = ("content-length", "transfer-encoding")


def mistakes_in_paths(paths: Paths, namespaces: list[str]) -> Iterator[str]:
    """Yield a line for each mistake that the schema does not find; none shows a header's value.

    `namespaces` are those of the file's servers, and empty outside a cluster.
    """
    for name, path in paths.items():
        if "may_lose" in path and READ_BACK_KEY not in path:
            yield f"paths.{name}.may_lose: it needs a `{READ_BACK_KEY}`, which finds the lost writes"
        for prefix, request in requests_of(path):
            headers_key = f"paths.{name}.{prefix}{HEADERS}"
            headers = request.get(HEADERS, {})
            if not isinstance(headers, dict):
                yield f"{headers_key}: it takes a mapping, as in {{Authorization: Bearer env:TOKEN}}"
                return
            for header, value in headers.items():
                if why := _why_bad_header(header, value, namespaces):
                    yield f"{headers_key}: {why}"
        other_mistakes = (
            *_read_back_mistakes(path),
            *_login_mistakes(path, namespaces),
            *_account_mistakes(path, namespaces),
        )
        yield from (f"paths.{name}.{line}" for line in other_mistakes)


def _sent_text(request: Request) -> str:
    """Return all that a request sends as one text, in which to look for placeholders."""
    return f"{request['url']} {request.get('body')} {request.get(HEADERS)}"


def _read_back_mistakes(path: Request) -> Iterator[str]:
    """Yield what would keep the read-back from finding a write, or from telling that it is missing.

    Every write must contain our unique id. The read-back names either that id, or one that the server has assigned in
    its answer, such as `{answer.id}`.
    """
    if not (read_back := path.get(READ_BACK_KEY)):
        return
    assigned_ids = {*ASSIGNED_ID_PLACEHOLDER.findall(_sent_text(read_back))}
    if ID_PLACEHOLDER not in _sent_text(path):
        why = (
            "because a failover may give a lost write's number to another"
            if assigned_ids
            else "so that each write can be found"
        )
        yield f'url: write "{ID_PLACEHOLDER}" into it or the body, {why}'
    if ID_PLACEHOLDER not in _sent_text(read_back) and not assigned_ids:
        alternative = '"{answer.id}" if the server assigns the id'
        yield f'{READ_BACK_KEY}.url: write "{ID_PLACEHOLDER}" into it or the body, or {alternative}'
    if LOCATION_PLACEHOLDER in assigned_ids and read_back["url"] != LOCATION_PLACEHOLDER:
        yield f'{READ_BACK_KEY}.url: "{LOCATION_PLACEHOLDER}" must be the whole URL'
    statuses_of_missing = [read_back["missing"]] if "missing" in read_back else NOT_FOUND_STATUSES
    if read_back.get("status", 200) in statuses_of_missing:
        yield f"{READ_BACK_KEY}: `status` and `missing` must differ; to tell by the text, use `contains`"


def _login_mistakes(path: Request, namespaces: list[str]) -> Iterator[str]:
    if LOGIN not in path:
        for _, request in requests_of(path):
            for placeholder in LOGIN_PLACEHOLDER.findall(str(request.get(HEADERS))):
                yield f"{LOGIN}: add the request whose answer has {placeholder}"
    elif not isinstance(body := path[LOGIN].get("body", ""), str):
        yield f"{LOGIN}.body: it takes a text or a mapping"
    else:
        wrong = (_why_bad_source("the body", source, namespaces) for source in SOURCE_IN_BODY.findall(body))
        yield from (f"{LOGIN}.body: {why}" for why in wrong if why)


def _account_mistakes(path: Request, namespaces: list[str]) -> Iterator[str]:
    account = path.get(ACCOUNT, {})
    allowed_besides_ca = (set[str](), set(CLIENT_CERTIFICATE_KEYS))  # nothing, or the whole pair
    if not isinstance(account, dict) or account.keys() - {CA_CERT_KEY} not in allowed_besides_ca:
        example = f"{{{CA_CERT_KEY}: file:ca.pem}}"
        yield f"{ACCOUNT}: it takes {CA_CERT_KEY}, and tls.crt together with tls.key, as in {example}"
    else:
        wrong = (_why_bad_source(name, str(source), namespaces) for name, source in account.items())
        yield from (f"{ACCOUNT}: {why}" for why in wrong if why)


def _why_bad_header(header: Any, value: Any, namespaces: list[str]) -> str:
    if not isinstance(header, str) or not re.fullmatch(r"(?a)[\w!#$%&'*+.^`|~-]+", header):
        return "a header's name has only letters, digits and dashes, and a colon and a space follow it"
    if header.lower() in SET_BY_CLIENT:
        return f"leave out {header}, which the client sets"
    if not isinstance(value, str) or not value.isprintable():
        return f"{header} takes one line of text; put it in quotes"
    with_secret = HEADER_WITH_SOURCE.fullmatch(value)
    return _why_bad_source(header, with_secret["source"], namespaces) if with_secret else ""


def _why_bad_source(used_in: str, source: str, namespaces: list[str]) -> str:
    """Return why `source` cannot provide the secret in `used_in`, such as a header; empty if it can."""
    is_in_cluster = bool(namespaces)
    if not is_in_cluster:
        fits = re.search(SECRET_SOURCE_SCHEMA["pattern"], source)
        return (
            "" if fits else f"outside a cluster, a secret in {used_in} comes from {SECRET_SOURCE_SCHEMA['description']}"
        )
    if not (secret := CLUSTER_SOURCE.fullmatch(source)):
        return f"in a cluster, a secret in {used_in} comes from secret:NAME/KEY or secret:NAMESPACE/NAME/KEY"
    if secret["namespace"] not in (None, *namespaces):
        return f"put the Secret of {used_in} into a namespace of the file's servers: {', '.join(namespaces)}"
    return ""
