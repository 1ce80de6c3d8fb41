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
PATTERNS = (
    re.compile(r"-----BEGIN [^-]*PRIVATE KEY-----.*?(-----END [^-]*-----|\Z)", re.DOTALL),
    re.compile(r"(?<=://)[^/\s@]+(?=@)"),
    re.compile(r"(?i)(?<=\bpassword )E?'([^'\n]|'')*'"),
    re.compile(r"\beyJ[\w-]+\.[\w.-]+"),
    re.compile(r"""(?i)(?<=[=:\s])(Bearer|Basic)\s+[^\s'"]+"""),
    re.compile(rf"""(?i)(?<![a-z])({NAMED})["']?\s*[=:]\s*("[^"]*"|'[^']*'|[^\s,;)]+)"""),
)
"""Patterns of secrets: private keys, users in URLs, passwords in SQL, tokens, headers, and telling names."""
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
    for form in sorted({form for each in known if each.strip() for form in _forms(each)}, key=len, reverse=True):
        text = re.sub(re.escape(form) if len(form) >= SHORTEST else rf"(?<!\w){re.escape(form)}(?!\w)", LEFT_OUT, text)
    content = text.encode(errors="replace")
    for secret in sorted(_secrets(), key=len, reverse=True):
        content = content.replace(secret, LEFT_OUT.encode())
    text = content.decode(errors="replace")
    for pattern in PATTERNS:
        text = pattern.sub(LEFT_OUT, text)
    return text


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
