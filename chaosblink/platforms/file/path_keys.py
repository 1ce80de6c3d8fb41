"""The key `paths` of a platform file: HTTP requests to the user's own application, which we repeat during a fault.

A path is one request. It may have two more: a `login` that comes first, and a `read_back` that later looks for each
acknowledged write. A secret in them is written as its *source*, such as `env:TOKEN` or `secret:NAME/KEY`.

This module has the paths' schema, finds the mistakes that the schema misses, and fills in the secrets for the client
(`service_of`).
"""

from __future__ import annotations

import json
import re
import ssl
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any
from urllib.parse import quote_plus

from chaosblink.components.entry import CA, with_system_ca
from chaosblink.components.tls import lenient
from chaosblink.history import READ_BACK
from chaosblink.instances import PlatformError, Service
from chaosblink.platforms.file.place_keys import NAME, SOURCE, mapping, text
from chaosblink.system import scalars
from chaosblink.system.environment import CALLERS
from chaosblink.system.schemas import Schema
from chaosblink.system.state import write_private

ID = "{id}"
"""Stands for the id of one write."""
LOCATION = "{location}"
ASSIGNED = re.compile(r"\{(?:location|answer(?:\.[\w@$-]+)*)\}")
"""Stands for the name that the server gave a write: its `Location`, or a field of its answer."""
FROM_LOGIN = re.compile(r"\{(?:login(?:\.[\w@$-]+)*|cookie\.[\w.-]+)\}")
"""Stands for a field of the login's answer, or for a cookie that it has set."""
LOGIN, ACCOUNT, FINDS_OLD = "login", "account", "finds_old_writes"
"""Keys of a path. The last one belongs to `read_back`."""
PAIR = ("tls.crt", "tls.key")
"""The values of a path's `account` that make up a client certificate."""
CERTIFICATE, SECRETS, NOTES, RENEWED = "certificate", "secrets", "notes", "renewed"
"""What `service_of` hands to the client.

The first three are private files: for the client certificate, for the secrets that must be redacted, and for the
client's notes. The last lists the headers that the client reads again from the user's files.
"""
HEADERS = "headers"
"""The key of a request's headers, and the private file that has them with their secrets filled in."""
GONE = [404, 410]
"""The statuses with which an application says that it has no such id, unless `missing` names another."""
FROM_SOURCE = re.compile(r"(?P<before>(?:[\w-]+[ =])?)(?P<source>(?:env|file|container|secret):.*)")
"""A header's value that comes from elsewhere, perhaps after a word such as `Bearer ` or `session=`."""
IN_BODY = re.compile(r'(?<=")(?:env|file|container|secret):[^"]+(?=")|(?<==)(?:env|file|container|secret):[^&"]+')
"""A value of a login's JSON or form that comes from elsewhere."""
IN_SECRET = re.compile(rf"secret:(?:(?P<namespace>{NAME})/)?(?P<name>{NAME})/(?P<key>[\w.-]+)")
SET_BY_CLIENT = ("content-length", "transfer-encoding")
LEFT_OUT = "[left out]"

Request = dict[str, Any]
Paths = dict[str, Request]


def schema(keys: dict[str, Schema]) -> Schema:
    """Return the schema of one path; `keys` are the schemas of the file's keys by name."""
    request = {key: keys[key] for key in ("url", "method", "status", "contains")}
    request[HEADERS] = {}  # the schema's messages would show their values
    request["body"] = keys["body"] | {"maxLength": 20_000, "description": "a text or JSON of up to 20,000 characters"}
    hint = 'a URL or a mapping, as in {url: "http://web.shop/orders/{id}"}'
    url = keys["url"] | {"pattern": rf"{keys['url']['pattern']}|^\{{location\}}$"}
    finding = {"url": url, "missing": keys["status"], FINDS_OLD: text("yes|no", "true or false")}
    more = {
        READ_BACK: mapping(request | finding, hint, required=["url"]),
        LOGIN: mapping(request | {"body": {}}, "a mapping, as in {url: http://web.shop/login}", required=["url"]),
        ACCOUNT: {},
    }
    bounds = {key: keys[key] for key in ("back_within", "limit", "may_lose")}
    return mapping(request | bounds | more, "a mapping, as in {url: http://web.shop/cart}", ["url"])


def with_json_bodies(content: Any) -> Any:
    """Return a file's content in which each request is a mapping, and each body a text.

    It must run while numbers and switches still have their meaning, which the JSON keeps.
    """
    paths = content.get("paths") if isinstance(content, dict) else None
    for path in paths.values() if isinstance(paths, dict) else ():
        if not isinstance(path, dict):
            continue
        if isinstance(path.get(READ_BACK), str):
            path[READ_BACK] = {"url": path[READ_BACK]}
        for _, request in _requests(path):
            if isinstance(request.get("body"), dict | list):
                request["body"] = json.dumps(_as_json(request["body"]), default=str, ensure_ascii=False)
    return content


def _as_json(node: Any) -> Any:
    """Keep only those numbers and switches that JSON writes alike, so that `no`, `01234` and `12:30` stay texts."""
    if isinstance(node, dict):
        return {str(key): _as_json(inner) for key, inner in node.items()}
    if isinstance(node, list):
        return [_as_json(inner) for inner in node]
    if not isinstance(node, scalars.Written):
        return node
    try:
        return None if node.meaning is None else json.loads(node)
    except ValueError:
        return str(node)


def _requests(path: Request) -> Iterator[tuple[str, Request]]:
    """Yield each request of a path, with the prefix of its keys in messages, such as `login.`."""
    yield "", path
    yield from ((f"{key}.", path[key]) for key in (READ_BACK, LOGIN) if isinstance(path.get(key), dict))


def mistakes(paths: Paths, namespaces: list[str]) -> Iterator[str]:
    """Yield a line for each mistake that the schema does not find; none shows a header's value.

    `namespaces` are those of the file's servers, and empty outside a cluster.
    """
    for name, path in paths.items():
        if "may_lose" in path and READ_BACK not in path:
            yield f"paths.{name}.may_lose: it needs a `{READ_BACK}`, which finds the lost writes"
        for prefix, request in _requests(path):
            place, headers = f"paths.{name}.{prefix}{HEADERS}", request.get(HEADERS, {})
            if not isinstance(headers, dict):
                yield f"{place}: it takes a mapping, as in {{Authorization: Bearer env:TOKEN}}"
                return
            for header, value in headers.items():
                if why := _wrong_header(header, value, namespaces):
                    yield f"{place}: {why}"
        wrong = (*_wrong_read_back(path), *_wrong_login(path, namespaces), *_wrong_account(path, namespaces))
        yield from (f"paths.{name}.{line}" for line in wrong)


def _sent(request: Request) -> str:
    """Return all that a request sends as one text, in which to look for placeholders."""
    return f"{request['url']} {request.get('body')} {request.get(HEADERS)}"


def _wrong_read_back(path: Request) -> Iterator[str]:
    if not (read_back := path.get(READ_BACK)):
        return
    assigned = {*ASSIGNED.findall(_sent(read_back))}
    if ID not in _sent(path):
        why = (
            "because a failover may give a lost write's number to another"
            if assigned
            else "so that each write can be found"
        )
        yield f'url: write "{ID}" into it or the body, {why}'
    if ID not in _sent(read_back) and not assigned:
        yield f'{READ_BACK}.url: write "{ID}" into it or the body, or "{{answer.id}}" if the server assigns the id'
    if LOCATION in assigned and read_back["url"] != LOCATION:
        yield f'{READ_BACK}.url: "{LOCATION}" must be the whole URL'
    if read_back.get("status", 200) in ([read_back["missing"]] if "missing" in read_back else GONE):
        yield f"{READ_BACK}: `status` and `missing` must differ; to tell by the text, use `contains`"


def _wrong_login(path: Request, namespaces: list[str]) -> Iterator[str]:
    if LOGIN not in path:
        used = (found for _, request in _requests(path) for found in FROM_LOGIN.findall(str(request.get(HEADERS))))
        yield from (f"{LOGIN}: add the request whose answer has {each}" for each in used)
    elif not isinstance(body := path[LOGIN].get("body", ""), str):
        yield f"{LOGIN}.body: it takes a text or a mapping"
    else:
        wrong = (_wrong_source("the body", source, namespaces) for source in IN_BODY.findall(body))
        yield from (f"{LOGIN}.body: {why}" for why in wrong if why)


def _wrong_account(path: Request, namespaces: list[str]) -> Iterator[str]:
    account = path.get(ACCOUNT, {})
    if not isinstance(account, dict) or account.keys() - {CA} not in (set(), {*PAIR}):
        yield f"{ACCOUNT}: it takes {CA}, and tls.crt together with tls.key, as in {{{CA}: file:ca.pem}}"
    else:
        wrong = (_wrong_source(name, str(source), namespaces) for name, source in account.items())
        yield from (f"{ACCOUNT}: {why}" for why in wrong if why)


def _wrong_header(header: Any, value: Any, namespaces: list[str]) -> str:
    if not isinstance(header, str) or not re.fullmatch(r"(?a)[\w!#$%&'*+.^`|~-]+", header):
        return "a header's name has only letters, digits and dashes, and a colon and a space follow it"
    if header.lower() in SET_BY_CLIENT:
        return f"leave out {header}, which the client sets"
    if not isinstance(value, str) or not value.isprintable():
        return f"{header} takes one line of text; put it in quotes"
    return _wrong_source(header, match["source"], namespaces) if (match := FROM_SOURCE.fullmatch(value)) else ""


def _wrong_source(place: str, source: str, namespaces: list[str]) -> str:
    if not namespaces:
        fits = re.search(SOURCE["pattern"], source)
        return "" if fits else f"outside a cluster, a secret in {place} comes from {SOURCE['description']}"
    if not (secret := IN_SECRET.fullmatch(source)):
        return f"in a cluster, a secret in {place} comes from secret:NAME/KEY or secret:NAMESPACE/NAME/KEY"
    if secret["namespace"] not in (None, *namespaces):
        return f"put the Secret of {place} into a namespace of the file's servers: {', '.join(namespaces)}"
    return ""


def in_secret(source: str, namespace: str) -> tuple[str, str, str]:
    """Return the namespace, name and key of a valid source in a cluster; `namespace` is the default."""
    match = IN_SECRET.fullmatch(source)
    assert match
    return match["namespace"] or namespace, match["name"], match["key"]


def sources(paths: Paths) -> list[str]:
    """Return the source of every secret."""
    every = [request.get(HEADERS, {}) for path in paths.values() for _, request in _requests(path)]
    return [
        *(match["source"] for each in every for value in each.values() if (match := FROM_SOURCE.fullmatch(value))),
        *(source for path in paths.values() for source in IN_BODY.findall(path.get(LOGIN, {}).get("body", ""))),
        *(source for path in paths.values() for source in path.get(ACCOUNT, {}).values()),
    ]


def service_of(
    name: str, path: Request, read: Callable[[str, str], str], private: Path, directory: str = ""
) -> Service:
    """Return a path for its client, and write its secrets to files in a private folder.

    `read` returns a secret, given the key that names it and its source. `directory` is that of the platform file.
    """
    secrets: list[str] = []

    def line(key: str, source: str) -> str:
        secrets.append(secret := read(f"paths.{name}.{key}", source).strip())
        if not secret or not secret.isprintable():
            raise PlatformError(f"paths.{name}.{key}: {source} must hold one line of text")
        return secret

    headers, renewed = _headers(path, line, directory)
    contents = {HEADERS: json.dumps(headers), NOTES: ""}
    if "body" in path.get(LOGIN, {}):
        contents[f"{LOGIN}.body"] = _login_body(path[LOGIN]["body"], line)
    contents[SECRETS] = "".join(f"{each}\n" for each in secrets)
    for key, source in sorted(path.get(ACCOUNT, {}).items()):
        file = CA if key == CA else CERTIFICATE
        contents[file] = contents.get(file, "") + read(f"paths.{name}.{ACCOUNT}.{key}", source) + "\n"
    contents = with_system_ca(contents, "SSL_CERT_FILE" in CALLERS)  # the clients do not inherit that variable
    files = {key: str(private / f"path-{name}-{key}") for key in contents}
    for key, file in files.items():
        write_private(Path(file), contents[key].encode())
    try:
        tls_context(files.get(CA, ""), files.get(CERTIFICATE, ""))
    except OSError:
        raise PlatformError(f"paths.{name}.{ACCOUNT}: it takes PEM, and a matching key without a password") from None
    return Service(settings=_settings(path) | {NOTES: files.pop(NOTES), RENEWED: json.dumps(renewed)}, files=files)


def tls_context(ca_file: str, certificate_file: str) -> ssl.SSLContext:
    """Return a context that trusts this CA besides the machine's, since a login may be at a public provider."""
    context = lenient(ssl.create_default_context())
    if ca_file:
        context.load_verify_locations(ca_file)
    if certificate_file:
        context.load_cert_chain(certificate_file, password="")  # None would ask at the terminal
    return context


def _settings(path: Request) -> dict[str, str]:
    """Return a path's keys as texts, without those that may hold a secret."""

    def texts(request: Request, *secret: str) -> dict[str, str]:
        return {key: str(value) for key, value in request.items() if key not in secret}

    inner = {READ_BACK: (HEADERS,), LOGIN: (HEADERS, "body")}
    return texts(path, HEADERS, ACCOUNT) | {
        key: json.dumps(texts(path[key], *inner[key])) for key in inner if key in path
    }


def _headers(path: Request, line: Callable[[str, str], str], directory: str) -> tuple[Request, Request]:
    """Return the headers of each request with their secrets filled in, and those whose secret is in a file.

    `line` reads a secret. For one in a file, the result has the header, the text before the secret, and the file.
    """
    headers: Request = {}
    renewed: Request = {}
    for prefix, request in _requests(path):
        filled = headers[prefix.rstrip(".")] = dict(request.get(HEADERS, {}))
        for header, value in filled.items():
            if match := FROM_SOURCE.fullmatch(value):
                filled[header] = match["before"] + line(f"{prefix}{HEADERS}.{header}", match["source"])
                kind, _, name = match["source"].partition(":")
                if kind == "file" and (file := Path(directory, Path(name).expanduser())).is_file():
                    renewed.setdefault(prefix.rstrip("."), []).append((header, match["before"], str(file)))
    return headers, renewed


def _login_body(body: str, line: Callable[[str, str], str]) -> str:
    """Return a login's body with its secrets filled in, escaped for JSON or for a form."""

    def filled(source: re.Match[str]) -> str:
        secret = line(f"{LOGIN}.body", source[0])
        return json.dumps(secret)[1:-1] if body[source.start() - 1] == '"' else quote_plus(secret)

    return IN_BODY.sub(filled, body)


def without_header_values(content: dict[str, Any]) -> dict[str, Any]:
    """Return a file's content for the records of a run, because a user may have written a secret into a request."""
    public: dict[str, Any] = json.loads(json.dumps(content))
    for path in public.get("paths", {}).values():
        if "body" in path.get(LOGIN, {}):
            path[LOGIN]["body"] = LEFT_OUT
        for _, request in _requests(path):
            if HEADERS in request:
                request[HEADERS] = dict.fromkeys(request[HEADERS], LEFT_OUT)
    return public
