"""The key `paths` of a platform file: HTTP requests to the user's own application, which we repeat during a fault.

A platform file is the YAML in which the user describes their servers. An entry of its `paths` is a path: one request.
It may have two more: a `login` that comes first, and a `read_back` that later looks for each acknowledged write. A
secret in them is written as its *source*, such as `env:TOKEN` or `secret:NAME/KEY`.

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
from chaosblink.history import READ_BACK_KEY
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
LOGIN = "login"
ACCOUNT = "account"
"""The key of a path that has the sources of its certificates."""
FINDS_OLD = "finds_old_writes"
"""A switch of `read_back`."""
PAIR = ("tls.crt", "tls.key")
"""The values of a path's `account` that make up a client certificate."""
CERTIFICATE = "certificate"
SECRETS = "secrets"
NOTES = "notes"
"""The private files that the client gets: its certificate, the secrets that must be redacted, and its own notes."""
RENEWED = "renewed"
"""The client's setting that lists the headers whose secret it reads again from the user's files."""
HEADERS = "headers"
"""The key of a request's headers, and the private file that has them with their secrets filled in."""
GONE = [404, 410]
"""The statuses with which an application says that it has no such id, unless `missing` names another."""
FROM_SOURCE = re.compile(r"(?P<before>(?:[\w-]+[ =])?)(?P<source>(?:env|file|container|secret):.*)")
"""A header's value that comes from elsewhere, perhaps after a word such as `Bearer ` or `session=`."""
IN_BODY = re.compile(r'(?<=")(?:env|file|container|secret):[^"]+(?=")|(?<==)(?:env|file|container|secret):[^&"]+')
"""A source in a login's body: in JSON, as in `"env:PASSWORD"`, or in a form, as in `password=env:PASSWORD`."""
IN_SECRET = re.compile(rf"secret:(?:(?P<namespace>{NAME})/)?(?P<name>{NAME})/(?P<key>[\w.-]+)")
"""A source in a cluster: `secret:NAME/KEY` or `secret:NAMESPACE/NAME/KEY`."""
SET_BY_CLIENT = ("content-length", "transfer-encoding")
LEFT_OUT = "[left out]"

Request = dict[str, Any]
Paths = dict[str, Request]
ReadSecret = Callable[[str, str], str]
"""Returns a secret, given the file's key that names it (for error messages) and its source."""


def schema(keys: dict[str, Schema]) -> Schema:
    """Return the schema of one path; `keys` are the schemas of the file's keys by name."""
    request = {key: keys[key] for key in ("url", "method", "status", "contains")}
    request[HEADERS] = {}  # unchecked, because the schema's messages would show their values; see `mistakes`
    request["body"] = keys["body"] | {"maxLength": 20_000, "description": "a text or JSON of up to 20,000 characters"}
    hint = 'a URL or a mapping, as in {url: "http://web.shop/orders/{id}"}'
    url_or_location = keys["url"] | {"pattern": rf"{keys['url']['pattern']}|^\{{location\}}$"}
    read_back_keys = {"url": url_or_location, "missing": keys["status"], FINDS_OLD: text("yes|no", "true or false")}
    more = {
        READ_BACK_KEY: mapping(request | read_back_keys, hint, required=["url"]),
        LOGIN: mapping(request | {"body": {}}, "a mapping, as in {url: http://web.shop/login}", required=["url"]),
        ACCOUNT: {},
    }
    bounds = {key: keys[key] for key in ("back_within", "limit", "may_lose")}
    return mapping(request | bounds | more, "a mapping, as in {url: http://web.shop/cart}", required=["url"])


def with_json_bodies(content: Any) -> Any:
    """Return a file's content in which each request is a mapping, and each body a text.

    Call it before the file's scalars are reduced to their text, because JSON must tell `1` from `"1"`.
    """
    paths = content.get("paths") if isinstance(content, dict) else None
    if not isinstance(paths, dict):  # nothing is checked yet; the schema reports a wrong shape later
        return content
    for path in paths.values():
        if not isinstance(path, dict):
            continue
        if isinstance(path.get(READ_BACK_KEY), str):
            path[READ_BACK_KEY] = {"url": path[READ_BACK_KEY]}
        for _, request in _requests(path):
            if isinstance(request.get("body"), dict | list):
                request["body"] = json.dumps(_as_json(request["body"]), default=str, ensure_ascii=False)
    return content


def _as_json(node: Any) -> Any:
    """Convert a body from YAML to JSON's values.

    `scalars.Written` is the text of a scalar that YAML takes for a number, a switch or null (its `meaning`). It becomes
    a number or switch only if it is valid JSON too, so `no`, `01234` and `12:30` stay texts.
    """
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
    yield from ((f"{key}.", path[key]) for key in (READ_BACK_KEY, LOGIN) if isinstance(path.get(key), dict))


def mistakes(paths: Paths, namespaces: list[str]) -> Iterator[str]:
    """Yield a line for each mistake that the schema does not find; none shows a header's value.

    `namespaces` are those of the file's servers, and empty outside a cluster.
    """
    for name, path in paths.items():
        if "may_lose" in path and READ_BACK_KEY not in path:
            yield f"paths.{name}.may_lose: it needs a `{READ_BACK_KEY}`, which finds the lost writes"
        for prefix, request in _requests(path):
            place = f"paths.{name}.{prefix}{HEADERS}"
            headers = request.get(HEADERS, {})
            if not isinstance(headers, dict):
                yield f"{place}: it takes a mapping, as in {{Authorization: Bearer env:TOKEN}}"
                return
            for header, value in headers.items():
                if why := _wrong_header(header, value, namespaces):
                    yield f"{place}: {why}"
        wrong = (*_wrong_read_back(path), *_wrong_login(path, namespaces), *_wrong_account(path, namespaces))
        yield from (f"paths.{name}.{line}" for line in wrong)


def _sent_text(request: Request) -> str:
    """Return all that a request sends as one text, in which to look for placeholders."""
    return f"{request['url']} {request.get('body')} {request.get(HEADERS)}"


def _wrong_read_back(path: Request) -> Iterator[str]:
    if not (read_back := path.get(READ_BACK_KEY)):
        return
    assigned = {*ASSIGNED.findall(_sent_text(read_back))}
    if ID not in _sent_text(path):
        why = (
            "because a failover may give a lost write's number to another"
            if assigned
            else "so that each write can be found"
        )
        yield f'url: write "{ID}" into it or the body, {why}'
    if ID not in _sent_text(read_back) and not assigned:
        yield f'{READ_BACK_KEY}.url: write "{ID}" into it or the body, or "{{answer.id}}" if the server assigns the id'
    if LOCATION in assigned and read_back["url"] != LOCATION:
        yield f'{READ_BACK_KEY}.url: "{LOCATION}" must be the whole URL'
    statuses_of_missing = [read_back["missing"]] if "missing" in read_back else GONE
    if read_back.get("status", 200) in statuses_of_missing:
        yield f"{READ_BACK_KEY}: `status` and `missing` must differ; to tell by the text, use `contains`"


def _wrong_login(path: Request, namespaces: list[str]) -> Iterator[str]:
    if LOGIN not in path:
        for _, request in _requests(path):
            for placeholder in FROM_LOGIN.findall(str(request.get(HEADERS))):
                yield f"{LOGIN}: add the request whose answer has {placeholder}"
    elif not isinstance(body := path[LOGIN].get("body", ""), str):
        yield f"{LOGIN}.body: it takes a text or a mapping"
    else:
        wrong = (_wrong_source("the body", source, namespaces) for source in IN_BODY.findall(body))
        yield from (f"{LOGIN}.body: {why}" for why in wrong if why)


def _wrong_account(path: Request, namespaces: list[str]) -> Iterator[str]:
    account = path.get(ACCOUNT, {})
    allowed_besides_ca = (set[str](), set(PAIR))  # nothing, or the whole pair
    if not isinstance(account, dict) or account.keys() - {CA} not in allowed_besides_ca:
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
    """Return why `source` cannot provide the secret in `place`, such as a header; empty if it can."""
    is_in_cluster = bool(namespaces)
    if not is_in_cluster:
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
    in_headers: list[str] = []
    in_bodies: list[str] = []
    in_accounts: list[str] = []
    for path in paths.values():
        for _, request in _requests(path):
            matches = map(FROM_SOURCE.fullmatch, request.get(HEADERS, {}).values())
            in_headers += [match["source"] for match in matches if match]
        in_bodies += IN_BODY.findall(path.get(LOGIN, {}).get("body", ""))
        in_accounts += path.get(ACCOUNT, {}).values()
    return in_headers + in_bodies + in_accounts


def service_of(name: str, path: Request, read: ReadSecret, private: Path, directory: str = "") -> Service:
    """Return a path as its client needs it, and write its secrets to files in the `private` folder.

    `directory` is that of the platform file.
    """
    secrets: list[str] = []

    def read_line(key: str, source: str) -> str:
        """Read a secret that must fit on one line, and note it for the redaction."""
        secret = read(f"paths.{name}.{key}", source).strip()
        secrets.append(secret)
        if not secret or not secret.isprintable():
            raise PlatformError(f"paths.{name}.{key}: {source} must hold one line of text")
        return secret

    headers, renewed = _headers(path, read_line, directory)
    contents = {HEADERS: json.dumps(headers), NOTES: ""}
    if "body" in path.get(LOGIN, {}):
        contents[f"{LOGIN}.body"] = _login_body(path[LOGIN]["body"], read_line)
    contents[SECRETS] = "".join(f"{each}\n" for each in secrets)
    for key, source in sorted(path.get(ACCOUNT, {}).items()):
        file = CA if key == CA else CERTIFICATE  # the certificate and its key share one file
        contents[file] = contents.get(file, "") + read(f"paths.{name}.{ACCOUNT}.{key}", source) + "\n"
    contents = with_system_ca(contents, "SSL_CERT_FILE" in CALLERS)  # the clients do not inherit that variable
    files = {key: str(private / f"path-{name}-{key}") for key in contents}
    for key, file in files.items():
        write_private(Path(file), contents[key].encode())
    try:
        tls_context(files.get(CA, ""), files.get(CERTIFICATE, ""))  # only to check the files
    except OSError:
        raise PlatformError(f"paths.{name}.{ACCOUNT}: it takes PEM, and a matching key without a password") from None
    notes_file = files.pop(NOTES)  # `files` are secrets, and this one is not
    return Service(settings=_settings(path) | {NOTES: notes_file, RENEWED: json.dumps(renewed)}, files=files)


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

    def texts(request: Request, without: tuple[str, ...]) -> dict[str, str]:
        return {key: str(value) for key, value in request.items() if key not in without}

    settings = texts(path, without=(HEADERS, ACCOUNT))
    if READ_BACK_KEY in path:
        settings[READ_BACK_KEY] = json.dumps(texts(path[READ_BACK_KEY], without=(HEADERS,)))
    if LOGIN in path:
        settings[LOGIN] = json.dumps(texts(path[LOGIN], without=(HEADERS, "body")))
    return settings


def _headers(path: Request, read_line: ReadSecret, directory: str) -> tuple[Request, Request]:
    """Return two mappings by request, whose keys are `read_back`, `login`, and "" for the main request.

    The first has the headers with their secrets filled in. The second lists each header whose secret is in a file that
    the user may replace, as the header's name, the text before the secret, and the file.
    """
    headers: Request = {}
    renewed: Request = {}
    for prefix, request in _requests(path):
        request_name = prefix.rstrip(".")
        filled = dict(request.get(HEADERS, {}))
        headers[request_name] = filled
        for header, value in filled.items():
            if not (match := FROM_SOURCE.fullmatch(value)):
                continue
            filled[header] = match["before"] + read_line(f"{prefix}{HEADERS}.{header}", match["source"])
            scheme, _, name = match["source"].partition(":")
            if scheme == "file" and (file := Path(directory, Path(name).expanduser())).is_file():
                renewed.setdefault(request_name, []).append((header, match["before"], str(file)))
    return headers, renewed


def _login_body(body: str, read_line: ReadSecret) -> str:
    """Return a login's body with its secrets filled in, escaped for JSON or for a form."""

    def filled(source: re.Match[str]) -> str:
        secret = read_line(f"{LOGIN}.body", source[0])
        is_in_json_string = body[source.start() - 1] == '"'
        return json.dumps(secret)[1:-1] if is_in_json_string else quote_plus(secret)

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
