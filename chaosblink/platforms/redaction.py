"""Removes secrets from a text, in every form in which a program may have written them."""

from __future__ import annotations

import base64
import contextlib
import json
import os
import re
import urllib.parse
from collections.abc import Iterable, Iterator
from pathlib import Path

from chaosblink.platforms.kubernetes import names
from chaosblink.state import state_root

NAMED = r"pass(word|wd|phrase)?|secret|token|credentials?|authorization|api[_-]?key|private[_-]?key"
_NAME = (
    r"(pass(word|wd|phrase)|secret([_-]?id)?|token|credentials?|session[_-]?id|requirepass|masterauth"
    r"|(api|access|account|private|secret|master|signing|encryption)[_-]?key(_base)?"
    r"|(unseal|recovery)[_ -]?keys?( \d+)?"
    r"|(?<![a-z])(pass|pwd|sig|signature)|sshpass|_auth)(_(b64|base64|hex|hash|superuser|admin|standby|\d+))?"
)
"""How the name of a secret ends, as in `PGPASSWORD` and `accessToken`, but not in `password_encryption`."""
_QUOTED = r"""\\"[^\n]*?(?<!\\)\\"|"(\\.|[^"\\\n])*"|b?'(\\.|''|[^'\\\n])*'|\\?["'][^\n]*"""
"""A text in quotes, which are escaped if the log is JSON. Without its closing quote, it ends with the line."""
_VALUE = rf"({_QUOTED}|(\[[^][\n]*\]|\S)+)"
_IS = r"""\\?["']?[ \t]*(=>|[=:])[ \t]*"""
PATTERNS = (
    re.compile(r"-----BEGIN [^-]*PRIVATE KEY-----.*?(-----END [^-]*-----|\Z)", re.DOTALL),
    re.compile(r"(?<=://)[^/\s]+(?=@)"),
    re.compile(r"(?i)(?P<name>\b(password|identified by)\s+)(E?'([^'\n]|'')*'|\$\$.*?\$\$)"),
    re.compile(r"(?<![\w-])(eyJ[\w-]+\.[\w.-]+|(hv[sbr]\.|gh[pousr]_|glpat-|xox[abp]-)[\w-]{20,}|s\.[^\W_]{24}\b)"),
    re.compile(rf"(?i)(?P<name>(authorization|cookie){_IS})({_QUOTED}|[^\n]+)"),
    re.compile(r"""(?i)(?<=[=:\s'"])(Bearer|Basic)\s+[^\s'"]+"""),
    re.compile(rf"(?i)(?P<name>{_NAME}{_IS}){_VALUE}"),
    re.compile(rf"""(?i)(?P<name>((?<![\w-])--?[\w-]*?{_NAME}|requirepass|masterauth)["',]* +)(?!--){_VALUE}"""),
    re.compile(
        rf"(?P<name>auth-pass \S+ |sentinel-pass |-cli\b.{{0,200}}? -a |curl\b.{{0,200}}? (-u|--user) ){_VALUE}"
    ),
)
"""Patterns of secrets: private keys, users in URLs, passwords in SQL, tokens, headers, telling names and options."""
_USUAL_WORD = re.compile(
    "postgres(ql)?|patroni|redis|valkey|sentinel|vault|admin|root|default|user|password|secret|token|replicat(or|ion)"
    "|standby|master|primary"
)
"""Passwords that logs also have as ordinary words. Gaps there would give them away, so only `PATTERNS` remove them."""
LEFT_OUT = "[left out]"
SHORTEST = 6
"""Minimum length in characters; shorter values would match by chance."""
SHORTEST_WRITING = 16
"""Minimum length in bytes; shorter secrets would match by chance."""


def ways_to_write(secret: bytes) -> set[bytes]:
    """Return the secret itself and its percent-encoded, hexadecimal and base64 forms.

    Base64 has three forms, depending on the bytes before the secret, such as a user name in `Authorization: Basic`.
    """
    plain = {secret, urllib.parse.quote(secret, safe="").encode(), secret.hex().encode()}
    encoded = {_base64_inside(secret, shift) for shift in range(3)}
    return {text for text in plain | encoded if len(text) >= SHORTEST_WRITING}


def _base64_inside(secret: bytes, shift: int) -> bytes:
    """Return the secret's base64 after `shift` other bytes, without characters that depend on neighbouring bytes."""
    text = base64.b64encode(b"\0" * shift + secret)
    return text[(0, 2, 3)[shift] : len(text) - (0, 3, 2)[(len(secret) + shift) % 3]]


def without_secrets(text: str, known: Iterable[str] = ()) -> str:
    """Remove the `known` secrets, the platforms', the environment's and all that looks like a secret from a text."""
    forms = {form for each in known if each.strip() for form in _forms(each)}
    forms |= {each.decode(errors="replace") for each in _secrets()}
    text = text.encode(errors="replace").decode()
    for form in sorted(forms, key=len, reverse=True):
        if form in text and not _USUAL_WORD.fullmatch(form):
            text = re.sub(_pattern_of(form), LEFT_OUT, text)
    for pattern in PATTERNS:
        text = pattern.sub(_gap, text)
    return text


def _pattern_of(secret: str) -> str:
    """Return a pattern that skips the longer words in which a weak password occurs by chance."""
    if len(secret) < SHORTEST:
        return rf"(?<!\w){re.escape(secret)}(?!\w)"
    return f"{secret}(?![a-z])" if re.fullmatch("[a-z]{,12}", secret) else re.escape(secret)


def _gap(found: re.Match[str]) -> str:
    return found.groupdict().get("name", "") + LEFT_OUT


def _forms(secret: str) -> set[str]:
    raw = secret.encode(errors="replace")
    quoted = urllib.parse.quote(raw, safe=""), urllib.parse.quote_plus(raw), json.dumps(secret)[1:-1]
    return {secret, *quoted, *(form.decode() for form in ways_to_write(raw))}


def _secrets() -> Iterator[bytes]:
    """Yield every secret that this process may have read, in all its encodings."""
    for folder in (names.MOUNTED / "secrets", *state_root().glob("*/secrets")):
        with contextlib.suppress(OSError, ValueError):  # another user's, or half written
            for file in filter(Path.is_file, folder.iterdir()):
                yield from (writing for secret in _secrets_in(file) for writing in ways_to_write(secret))
    for name, value in os.environb.items():
        if re.search(NAMED, os.fsdecode(name), re.IGNORECASE) and len(value) >= SHORTEST:
            yield from {value, *ways_to_write(value)}


def _secrets_in(file: Path) -> set[bytes]:
    """Return a file's content; of a JSON file, also the members of its lists, such as the shares of a key."""
    content = file.read_bytes()
    lists = [each for each in json.loads(content).values() if isinstance(each, list)] if file.suffix == ".json" else []
    return {content, content.strip(), *(str(member).encode() for each in lists for member in each)}
