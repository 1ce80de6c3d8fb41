"""Reads a connection URL in a platform file, as in `service: env:DATABASE_URL`.

`expand_url` replaces it with the plain keys that the user could have written. The password is left where it is, and
`password` fetches it when a client needs it. No message quotes a URL, because it may hold that password. Everywhere,
`kind` is the product's `Entry`, which knows the schemes and options of its URLs.
"""

from __future__ import annotations

import re
from pathlib import Path
from typing import Any
from urllib.parse import unquote

from chaosblink.components.entry import Entry, Url, Values
from chaosblink.instances import ENDPOINT, PlatformError, authority
from chaosblink.platforms.file.place_keys import ADDRESS
from chaosblink.system.environment import CALLERS
from chaosblink.system.redaction import LEFT_OUT, is_ordinary

FROM_URL = "from_url"
"""The key under which an entry that was read names its URL's source. The password is read from there when needed."""
SOURCE = re.compile(r"(env|file):(?!\d+(,|\Z))[^\x00-\x1f]+")
"""Says where a URL is: `env:VARIABLE` or `file:PATH`. A host may be called `env` too, but then a port follows."""
URL = re.compile(
    r"(?:jdbc:)?(?P<scheme>\w+)(?:\+(?P<driver>\w+))?://(?:(?P<account>[^/?]*)@)?"
    r"(?P<hosts>[^/?@]*)(?:/(?P<path>[^?@]*))?(?:\?(?P<query>.*))?"
)
"""A URL, also with a driver's name as SQLAlchemy and JDBC write it. `urlsplit` knows only one host."""
LINE = re.compile(r"""(?m)^[ \t]*(?:(?:export[ \t]+)?\w+[ \t]*=[ \t]*)?(["']?)([\w:+]+://.*?)\1(?:[ \t]+#.*)?\s*$""")
"""A URL alone, or as a variable's value in a `.env` file. python-dotenv would cut a URL alone at its first = or #."""
_USUAL_NAME = re.compile(r"[A-Z_][A-Z0-9_]*|[/.~].*|.*\.[a-z]{2,4}")
"""A variable or a path. Other text may be the secret itself, as when a shell has expanded `env:$PASSWORD`."""
MALFORMED = "its URL is not understood; percent-encode the characters @ / ? and % in a user or password"


def value_of(source: str, directory: str | Path) -> str:
    """Return the text at `env:VARIABLE` or `file:PATH`; ValueError with the next step."""
    kind, _, name = source.partition(":")
    shown = name if _USUAL_NAME.fullmatch(name) or is_ordinary(name) else LEFT_OUT
    if kind == "env":
        if name not in CALLERS:
            raise ValueError(f"the variable {shown} is not set; export it")
        return CALLERS[name]
    try:
        return Path(directory, Path(name).expanduser()).read_text(encoding="utf-8").rstrip("\r\n")
    except (OSError, UnicodeError, RuntimeError) as error:
        raise ValueError(f"{shown} cannot be read: {getattr(error, 'strerror', 'it is no text')}") from None


def is_url(written: Any) -> bool:
    """Return whether a key's value is a URL, or says where one is."""
    return isinstance(written, str) and bool("://" in written or SOURCE.fullmatch(written))


def expand_url(kind: type[Entry], entry: dict[str, Any], key: str, directory: Path) -> dict[str, Any]:
    """Return an entry with the hosts and settings of the URL in `key`; ValueError tells the user what to do.

    The password is left out, and the entry's own keys win. The hosts are written into the entry, so that the user's
    consent to a run covers them, and is asked for again if they change.
    """
    written = entry[key]
    url = read_url(kind, written, directory)
    from_url = kind.from_url(url)
    if from_url.pop("password", "") and not SOURCE.fullmatch(written):
        raise ValueError("a URL with a password belongs in a variable or a file; write env:VARIABLE or file:PATH")
    return with_url_values(kind, entry, from_url) | {key: ",".join(authority(*each) for each in url.hosts)}


def with_url_values(kind: type[Entry], entry: dict[str, Any], from_url: Values) -> dict[str, Any]:
    """Return an entry with those settings and files from `Entry.from_url` that it does not set itself."""
    files = {name: f"file:{value}" for name, value in from_url.items() if name not in kind.settings}
    account = {"account": files | entry.get("account", {})} if files else {}
    settings = {
        name: value
        for name, value in from_url.items()
        if name in kind.settings and name not in entry.get("account", {})
    }
    return settings | entry | account


def password(kind: type[Entry], entry: dict[str, Any]) -> dict[str, str]:
    """Return the password of an entry's URL as a value of its account; nothing if the entry has no URL."""
    if FROM_URL not in entry:
        return {}
    try:
        return {"password": kind.from_url(read_url(kind, entry[FROM_URL], entry["directory"])).get("password", "")}
    except ValueError as error:
        raise PlatformError(f"{ENDPOINT if ENDPOINT in entry else 'service'}: {error}") from None


def read_url(kind: type[Entry], written: str, directory: str | Path) -> Url:
    """Parse a URL, or the one of this product in a variable or a file; ValueError tells the user what to do."""
    if not kind.schemes:
        raise ValueError("it takes no URL; write HOST:PORT")
    text = value_of(written, directory) if SOURCE.fullmatch(written) else written
    lines = {line[2] for line in LINE.finditer(text)}
    fitting = [each for each in lines if re.split("[:+]", each.removeprefix("jdbc:"))[0].lower() in kind.schemes]
    if len(fitting) != 1:
        starts = " or ".join(f"{scheme}://" for scheme in kind.schemes)
        raise ValueError(f"it takes one URL that starts with {starts}, but found {len(fitting)}")
    if not (parts := URL.fullmatch(fitting[0])):
        raise ValueError(MALFORMED)
    if (parts["driver"] or "").lower() in ("ssl", "tls"):
        raise ValueError("its scheme is not supported; demand TLS as in docs/reference/platform-file.md")
    pairs = [each.partition("=") for each in (parts["query"] or "").split("&") if each]
    if any("@" in name + value and name not in ("user", "username", "password") for name, _, value in pairs):
        raise ValueError(MALFORMED)  # the password has a question mark, and its first part would pass for a host
    options = {unquote(name): unquote(value) for name, _, value in pairs}
    for key in options.keys() & {"host", "port"}:  # SQLAlchemy repeats them for a list of hosts
        options[key] = ",".join(unquote(value) for name, _, value in pairs if unquote(name) == key)
    # The options override the account and the hosts, as they do in libpq.
    user, _, secret = map(unquote, (parts["account"] or "").partition(":"))
    scheme = parts["scheme"].lower()
    hosts = _hosts(options.get("host") or unquote(parts["hosts"]), options.get("port") or str(kind.schemes[scheme]))
    user, secret = options.get("user", options.get("username", user)), options.get("password", secret)
    has_port = bool(options.get("port") or re.search(r":\d+(,|\Z)", options.get("host") or parts["hosts"]))
    return Url(scheme, hosts, user, secret, unquote(parts["path"] or ""), options, has_port)


def _hosts(written: str, ports: str) -> list[tuple[str, int]]:
    """Return the hosts of `a,b:5433`. `ports` has one port for all hosts without their own, or one for each."""
    hosts, usual, places = written.split(","), ports.split(","), []
    for number, host in enumerate(hosts):
        if not host or host.startswith("/"):
            raise ValueError("its URL names no host; a Unix socket cannot be tested, so name a host and a port")
        whole = host if re.search(r":\d+\Z", host) else f"{host}:{usual[min(number, len(usual) - 1)]}"
        name, _, port = whole.rpartition(":")
        if not re.fullmatch(ADDRESS, whole, re.ASCII) or int(port) > 65535:
            raise ValueError(MALFORMED)
        places.append((name.strip("[]"), int(port)))
    return places
