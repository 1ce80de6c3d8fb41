"""Keeps secrets out of all text that leaves the program.

A secret is registered where it enters: `remember_secret` takes a value that is known to be secret, and
`learn_secrets_in_text` finds secrets by their form in what the user wrote, such as their platform file (the YAML that
describes their servers).

Two filters remove them. The terminal and the writers of files pass our own text through `without_known_secrets`. Text
that we did not write, such as a command or a log, goes through `redacted`, which also removes whatever looks like a
secret.

A weak secret is one that may occur by chance, such as `admin`. Cutting it out of our own text would give it away.
"""

from __future__ import annotations

import base64
import html
import json
import os
import re
import shlex
import urllib.parse
from collections.abc import Iterable, Iterator
from contextlib import suppress
from functools import lru_cache
from typing import Any

from chaosblink.system.environment import CALLERS_ENVIRONMENT

SECRET_VARIABLE_PATTERN = r"pass(word|wd|phrase)?|secret|token|credentials?|authorization|api[_-]?key|private[_-]?key"
"""Matches anywhere in the name of a variable that may hold a secret."""
_SECRET_NAME = (
    r"(pass(word|wd|phrase)|secret([_-]?id)?|token|credentials?|session[_-]?id|requirepass|masterauth"
    r"|(api|access|account|private|secret|master|signing|encryption)[_-]?key(_base)?"
    r"|(unseal|recovery)[_ -]?keys?( \d+)?"
    r"|(?<![a-z])(pass|pwd?|sig|signature)|sshpass|_auth)(_(b64|base64|hex|hash|superuser|admin|standby|\d+))?"
)
"""How the name of a secret ends, as in `PGPASSWORD` and `accessToken`, but not in `password_encryption`."""
_QUOTED = r"""\\"[^\n]*?(?<!\\)\\"|"(\\.|[^"\\\n])*"|b?'(\\.|''|[^'\\\n])*'|\\?["'][^\n]*"""
"""A text in quotes, which are escaped if the log is JSON. Without its closing quote, it ends with the line."""
_VALUE = rf"({_QUOTED}|(\[[^][\n]*\]|\S)+)"
_ASSIGNS = r"""\\?["']?[ \t]*(=>|[=:])[ \t]*+"""
"""What stands between a name and its value, in a shell, JSON, YAML or Ruby."""
PATTERNS = (
    # A private key in PEM, also one that is cut short.
    re.compile(r"-----BEGIN [^-]*PRIVATE KEY-----.*?(-----END [^-]*-----|\Z)", re.DOTALL),
    # The `user:password` of a URL.
    re.compile(r"(?<=://)([^/\s]+|[^/\s:@\[]*:(?!\d+[/?#])[^\s\"'@]{1,200})(?=@)"),
    # SQL: PASSWORD 'x', IDENTIFIED BY 'x'.
    re.compile(r"(?i)(?P<name>\b(password|identified by)\s+)(E?'([^'\n]|'')*'|\$\$.*?\$\$)"),
    # Tokens with a well-known prefix, such as a JWT's `eyJ`.
    re.compile(r"(?<![\w-])(eyJ[\w-]+\.[\w.-]+|(hv[sbr]\.|gh[pousr]_|glpat-|xox[abp]-)[\w-]{20,}|s\.[^\W_]{24}\b)"),
    # A header within quotes: -H "Authorization: x".
    re.compile(r"""(?i)(?P<name>(?P<quote>["'])(authorization|cookie): ?)(\\.|(?!(?P=quote)).)+"""),
    # Any other such header, unless the pattern above has removed its value.
    re.compile(rf"""(?i)(?P<name>(authorization|cookie){_ASSIGNS})(?!\[left out]["'])({_QUOTED}|[^\n]+)"""),
    # Bearer x, Basic x.
    re.compile(r"""(?i)(?<=[=:\s'"])(Bearer|Basic)\s+[^\s'"]+"""),
    # An assignment: password=x, "token": "x".
    re.compile(rf"(?i)(?P<name>{_SECRET_NAME}{_ASSIGNS}){_VALUE}"),
    # An option or a directive: --password x, requirepass x.
    re.compile(rf"""(?i)(?P<name>((?<![\w-])--?[\w-]*?{_SECRET_NAME}|requirepass|masterauth)["',]* +)(?!--){_VALUE}"""),
    # The options of particular programs, whose names do not tell: curl -u x, sshpass -p x.
    re.compile(
        r"(?P<name>auth-pass \S+ |sentinel-pass |-cli\b.{0,200}? (-a|(?i:auth)) |curl\b.{0,200}? (-u ?|--user )"
        r"|--user[ =][^\s:]+:(?!\d+\s)|\bsshpass -p ?|\b(mysql|mariadb)\w* (.{0,200}? )?-p(?=\S)| login .{0,200}?-p "
        rf"|\b(operator unseal|(vault|bao) login) (-\S+ )*(?![-$]|\w+=\w)){_VALUE}"
    ),
)
"""The forms of secrets. The group `name` is the text before the secret, which stays; the rest of a match is removed."""
_USUAL_WORD = re.compile(
    "postgres(ql)?|patroni|redis|valkey|sentinel|vault|admin|root|default|user|password|secret|token|replicat(or|ion)"
    "|standby|master|primary"
)
"""Passwords that logs also have as ordinary words. Gaps there would give them away, so only `PATTERNS` remove them."""
_ORDINARY_WORD = re.compile(r"[A-Za-z]?[a-z]{,15}|[A-Z]{,15}|[a-z]{,3}\d{1,2}|\+?\d+[A-Za-z%]{,3}")
"""A word that is unlikely to be a secret: `Primary`, `TLS`, `db01`, `30s`."""
_SOURCE = re.compile(r"(env|file|container|secret):\S+\Z")
"""A platform file's reference to a secret, which is not secret itself."""
_REFERENCE = re.compile(r"(\w+[ =])?((env|file|container|secret):|\$[{(A-Z]|\{[\w.-]+\}\Z)|/[a-z]*(/|\Z)|-|\[left out")
"""A value that only says where a secret is: a source, a variable, a placeholder or a path. Or it is the next option."""
_INNER = re.compile(r"(?:^\w+ |^[^:/]*:|=)([^\s;&]+)")
"""The secret within `Bearer X`, `user:X` and `session=X`."""
_NAMES_A_SECRET = re.compile(r"(?i)((pull|existing)[_-]?secret|--no-password)\W+\Z")
"""Text that is followed by the name of a Kubernetes Secret, or by no value at all."""
_SECRET_KEY = re.compile(rf"(?i)\.\w*{_SECRET_NAME}\Z")
"""A dotted key whose last part is named like a secret, as in `.db.password`."""
_USUAL_KEY = re.compile(r"([a-z]+\d{,2}(\b|_)|[\d.*@-])+")
"""A key that is made of lower-case words and numbers, such as `back_within` or `db-1`."""
_WORDS_OR_NUMBER = re.compile(r"[A-Za-z][a-z _-]{,14}|[\d.]+")
_NAMING_KEY = re.compile(r"\.(keys|account|processes|machines|containers)\.|(\.s|[a-z]S)ecret\Z")
"""Settings whose value is the name of a Secret, of its key or of a server."""
COMMAND_KEYS = ("start", "stop", "hand_over", "after_start", "failover", "ready")
"""The keys of a platform file that hold a command."""
SECRET_ARGUMENT = re.compile(r"(?i)(pass|secret|token|key|credential)[^=]*=|://[^/]*@")
"""Matches a command-line argument that may hold a secret: a setting with a telling name, or a URL with a user."""
REDACTION_MARK = "[left out]"
MIN_SECRET_LENGTH = 6
"""A secret with fewer characters is weak."""
SHORTEST_WRITING = 16
"""The shortest form that `encoded_forms` returns, in bytes. Shorter ones would match by chance."""

_known: set[str] = set()
"""Every registered secret. A weak one (`_is_weak`) is removed only from text that we did not write."""
_replacements: dict[str, str] = {}
"""Each text that gives a secret away, with its replacement."""
_protected_names: set[str] = set()
"""The names of a run's own folders and servers; see `protect_names`."""


def encoded_forms(secret: bytes) -> set[bytes]:
    """Return the secret itself and its percent-encoded, hexadecimal and base64 forms.

    Base64 has three forms, depending on the bytes before the secret, such as a user name in `Authorization: Basic`.
    """
    plain = {secret, urllib.parse.quote(secret, safe="").encode(), secret.hex().encode()}
    encoded = {_base64_inside(secret, shift) for shift in range(3)}
    return {text for text in plain | encoded if len(text) >= SHORTEST_WRITING}


def _base64_inside(secret: bytes, shift: int) -> bytes:
    """Return the secret's base64 after `shift` other bytes, without characters that depend on neighbouring bytes."""
    text = base64.b64encode(b"\0" * shift + secret)
    # Base64 turns 3 bytes into 4 characters, so the characters at both ends may mix in bits of other bytes.
    mixed_at_start = (0, 2, 3)[shift]
    mixed_or_padding_at_end = (0, 3, 2)[(len(secret) + shift) % 3]
    return text[mixed_at_start : len(text) - mixed_or_padding_at_end]


def remember_secret(secret: str) -> None:
    """Keep a secret out of this process's output from now on."""
    if (secret := secret.strip()) and secret not in _known:
        _known.add(secret)
        if not _is_weak(secret):
            _replacements.update(dict.fromkeys(_forms(secret), REDACTION_MARK))


def learn_secrets_in_text(text: str) -> None:
    """Remember the secrets that a text of the user shows by their form. A weak one is removed only in that form."""
    for pattern in PATTERNS:
        for match in pattern.finditer(text):
            _learn_match(text, match)


def _learn_match(text: str, match: re.Match[str]) -> None:
    name = match.groupdict().get("name", "")  # such as `password=`
    written = match[0].removeprefix(name)
    value = _unquoted(written)
    value_starts = match.start() + len(name)
    if not value or _REFERENCE.match(value) or _NAMES_A_SECRET.search(text, 0, value_starts):
        return
    # First register the value with its context, which is safe to remove even if the secret is weak.
    is_account_of_url = text.endswith("://", 0, match.start())
    if is_account_of_url:
        _replacements[f"://{value}@"] = f"://{REDACTION_MARK}@"
        value = value.partition(":")[2]  # a user's name is no secret elsewhere
    elif name:
        _replacements[match[0]] = name + written.replace(value, REDACTION_MARK)
    # Then register each part of it that may appear alone.
    before_next_parameter = re.split("[&;]", value)[0]
    for part in {value, *_INNER.findall(value), before_next_parameter}:
        last_word = part.rpartition(" ")[2]
        if not _is_weak(last_word):
            remember_secret(part)
            remember_secret(urllib.parse.unquote(part))


def learn_secrets_in_values(values: Any, key: str = "") -> None:
    """Learn from every text in the parsed content of a file. `key` is the dotted key of `values` within it."""
    if isinstance(values, dict | list):
        for name, inner in values.items() if isinstance(values, dict) else enumerate(values):
            learn_secrets_in_values(inner, f"{key}.{name}")
    elif isinstance(values, str):
        learn_secrets_in_text(values)
        if _is_secret_key(key, values) and not _is_weak(values):
            remember_secret(values)


def learn_from_caller(arguments: Iterable[str]) -> None:
    """Learn from a command line, and from the variables that are named like a secret."""
    words = list(arguments)
    for text in (*words, shlex.join(words)):
        learn_secrets_in_text(text)
    for name, value in CALLERS_ENVIRONMENT.items():
        if re.search(rf"(?i){_SECRET_NAME}\Z", name) and not _is_weak(value) and not _REFERENCE.match(value):
            remember_secret(value)


def protect_names(names: Iterable[str]) -> None:
    """Never cut a secret out of these names. The gap would give it away, and the records would no longer fit."""
    _protected_names.update(names)


def without_known_secrets(text: str) -> str:
    """Remove the registered secrets from our own text, which may be JSON, HTML or XML and stays valid."""
    present = [form for form in list(_replacements) if form in text]  # a copy, because other threads may add to it
    for form in sorted(present, key=len, reverse=True):  # one secret may contain another
        if not any(form in name for name in list(_protected_names)):
            text = text.replace(form, _replacements[form])
    return text


def redacted(text: str, known: Iterable[str] = ()) -> str:
    """Remove the `known` secrets, the registered ones, the environment's and all that looks like a secret."""
    if not text:
        return text
    secrets = [*known, *_known, *_secrets_in_environment()]
    text = text.encode(errors="replace").decode()
    forms = {form for secret in secrets if secret.strip() for form in _forms(secret)}
    for form in sorted(forms, key=len, reverse=True):
        if form in text and not _USUAL_WORD.fullmatch(form):
            text = re.sub(_pattern_of(form), REDACTION_MARK, text)
    return _without_patterns(text)


def redacted_values(values: Any, key: str = "") -> Any:
    """Return a platform's settings as they may be stored. Keys may be nested or dotted."""
    if isinstance(values, dict):
        return {name: redacted_values(inner, f"{key}.{name}") for name, inner in values.items()}
    if isinstance(values, list):
        return [redacted_values(inner, key) for inner in values]
    if not isinstance(values, str) or _SOURCE.match(values):
        return values
    if _is_secret_key(key, values):
        return REDACTION_MARK
    is_command = key.rpartition(".")[2] in COMMAND_KEYS
    return redacted(values) if is_command else _without_patterns(without_known_secrets(values))


def equal_but_for_redactions(one: str, other: str) -> bool:
    """Return whether two texts differ only where one of them has a secret left out."""

    def stands_for(with_gaps: str, text: str) -> bool:
        pattern = ".+".join(re.escape(part) for part in with_gaps.split(REDACTION_MARK))
        return bool(re.fullmatch(pattern, text, re.DOTALL))

    return stands_for(one, other) or stands_for(other, one)


def looks_harmless(text: str) -> bool:
    """Return whether a text has only plain words, numbers and short names, and nothing in the form of a secret."""
    words = re.split(r"""[\s\[\]{}"',.:/_=-]+""", text)
    return all(_ORDINARY_WORD.fullmatch(word) for word in words) and _without_patterns(text) == text


def without_suspicious_quotes(message: str, content: Any) -> str:
    """Remove from a complaint about a file what it quotes of that file, unless that is ordinary.

    A secret in the wrong place has no form by which it could be recognised.
    """
    quotable = {word for text in _unusual(content) for word in (text, *re.split(r"[\s,]+", text))}
    suspicious = [word for word in quotable if len(word) >= MIN_SECRET_LENGTH and not looks_harmless(word)]
    for word in sorted(suspicious, key=len, reverse=True):
        for form in (word, repr(word)[1:-1], word.lower()):
            message = message.replace(form, REDACTION_MARK)
    return message


def _unusual(content: Any) -> Iterator[str]:
    """Yield every value that is no source of a secret, and every key that is no usual name."""
    if isinstance(content, dict):
        yield from (key for key in map(str, content) if not _USUAL_KEY.fullmatch(key))
    if isinstance(content, dict | list):
        for inner in content.values() if isinstance(content, dict) else content:
            yield from _unusual(inner)
    elif not _SOURCE.match(str(content)):
        yield str(content)


def _is_weak(secret: str) -> bool:
    """Return whether a secret may well occur in our own text by chance."""
    return len(secret) < MIN_SECRET_LENGTH or bool(_WORDS_OR_NUMBER.fullmatch(secret))


def _is_secret_key(key: str, value: str) -> bool:
    """Return whether a setting's dotted key says that its value is a secret, rather than the name or place of one."""
    return bool(value and _SECRET_KEY.search(key) and not _NAMING_KEY.search(key) and not _REFERENCE.match(value))


def _unquoted(value: str) -> str:
    """Return a value without its quotes, or without the closing quote of a text around it."""
    with suppress(ValueError):
        if value[:1] in "\"'":
            return shlex.split(value)[0] if value else ""
    return value.strip("\\\"' ")


def _without_patterns(text: str) -> str:
    for pattern in PATTERNS:
        text = pattern.sub(lambda found: found.groupdict().get("name", "") + REDACTION_MARK, text)
    return text


def _pattern_of(secret: str) -> str:
    """Return a pattern that skips the longer words in which a weak password occurs by chance."""
    if len(secret) < MIN_SECRET_LENGTH:
        return rf"(?<!\w){re.escape(secret)}(?!\w)"
    return f"{secret}(?![a-z])" if re.fullmatch("[a-z]{,12}", secret) else re.escape(secret)


@lru_cache(maxsize=1024)
def _forms(secret: str) -> frozenset[str]:
    """Return a secret as a URL, JSON, Python, HTML and a shell write it, and in its encodings."""
    raw = secret.encode(errors="replace")
    in_url = urllib.parse.quote(raw, safe=""), urllib.parse.quote_plus(raw)
    in_json = json.dumps(secret)[1:-1], json.dumps(secret, ensure_ascii=False)[1:-1], repr(secret)[1:-1]
    in_xml = html.escape(secret, quote=False)
    in_html = in_xml, in_xml.replace('"', "&quot;"), in_xml.replace('"', "&#34;").replace("'", "&#39;")
    in_shell = secret.replace("'", "'\"'\"'")
    encoded = (form.decode() for form in encoded_forms(raw))
    return frozenset((secret, *in_url, *in_json, *in_html, in_shell, *encoded))


def _secrets_in_environment() -> Iterator[str]:
    for name, value in (*CALLERS_ENVIRONMENT.items(), *os.environ.items()):
        if len(value) >= MIN_SECRET_LENGTH and re.search(SECRET_VARIABLE_PATTERN, name, re.IGNORECASE):
            yield value
