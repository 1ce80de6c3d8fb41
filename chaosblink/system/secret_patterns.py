"""Recognizes secrets by their form, such as `password=x` or a private key. `redaction.py` uses it to keep them private.

A platform file is the YAML in which users describe their servers. It names the source of a secret, as in `env:NAME`.
"""

from __future__ import annotations

import re

SECRET_VARIABLE_PATTERN = r"pass(word|wd|phrase)?|secret|token|credentials?|authorization|api[_-]?key|private[_-]?key"
"""Matches anywhere in the name of a variable that may hold a secret."""
SECRET_NAME = (
    r"(pass(word|wd|phrase)|secret([_-]?id)?|token|credentials?|session[_-]?id|requirepass|masterauth"
    r"|(api|access|account|private|secret|master|signing|encryption)[_-]?key(_base)?"
    r"|(unseal|recovery)[_ -]?keys?( \d+)?"
    r"|(?<![a-z])(pass|pwd?|sig|signature)|sshpass|_auth)(_(b64|base64|hex|hash|superuser|admin|standby|\d+))?"
)
"""How the name of a secret ends, as in `PGPASSWORD` and `accessToken`, but not in `password_encryption`."""
_QUOTED = r"""\\"[^\n]*?(?<!\\)\\"|"(\\.|[^"\\\n])*"|b?'(\\.|''|[^'\\\n])*'|\\?["'][^\n]*"""
"""A text in quotes, which are escaped if the log is JSON. Without its closing quote, it ends with the line."""
_VALUE = rf"({_QUOTED}|(\[[^][\n]*\]|\S)+)"
"""A text in quotes, or else a word, which may contain `[left out]` or other words in brackets."""
_ASSIGNS = r"""\\?["']?[ \t]*(=>|[=:])[ \t]*+"""
"""What stands between a name and its value, in a shell, JSON, YAML or Ruby."""
SECRET_PATTERNS = (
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
    re.compile(rf"(?i)(?P<name>{SECRET_NAME}{_ASSIGNS}){_VALUE}"),
    # An option or a directive: --password x, requirepass x.
    re.compile(rf"""(?i)(?P<name>((?<![\w-])--?[\w-]*?{SECRET_NAME}|requirepass|masterauth)["',]* +)(?!--){_VALUE}"""),
    # The options of particular programs, whose names do not tell: curl -u x, sshpass -p x.
    re.compile(
        r"(?P<name>auth-pass \S+ |sentinel-pass |-cli\b.{0,200}? (-a|(?i:auth)) |curl\b.{0,200}? (-u ?|--user )"
        r"|--user[ =][^\s:]+:(?!\d+\s)|\bsshpass -p ?|\b(mysql|mariadb)\w* (.{0,200}? )?-p(?=\S)| login .{0,200}?-p "
        rf"|\b(operator unseal|(vault|bao) login) (-\S+ )*(?![-$]|\w+=\w)){_VALUE}"
    ),
)
"""The forms of secrets. The group `name` is the text before the secret, which stays; the rest of a match is removed."""
USUAL_PASSWORD = re.compile(
    "postgres(ql)?|patroni|redis|valkey|sentinel|vault|admin|root|default|user|password|secret|token|replicat(or|ion)"
    "|standby|master|primary"
)
"""Passwords that logs also have as ordinary words. Gaps would give them away, so only the patterns remove them."""
SECRET_SOURCE = re.compile(r"(env|file|container|secret):\S+\Z")
"""A platform file's reference to a secret, which is not secret itself."""
REFERS_TO_SECRET = re.compile(
    r"(\w+[ =])?((env|file|container|secret):|\$[{(A-Z]|\{[\w.-]+\}\Z)|/[a-z]*(/|\Z)|-|\[left out"
)
"""A value that only says where a secret is: a source, a variable, a placeholder or a path. Or it is the next option."""
_SECRET_KEY = re.compile(rf"(?i)\.\w*{SECRET_NAME}\Z")
"""A dotted key whose last part is named like a secret, as in `.db.password`."""
_WORDS_OR_NUMBER = re.compile(r"[A-Za-z][a-z _-]{,14}|[\d.]+")
"""A few short words or a number, such as `change me` or `1234.5`."""
_NAMING_KEY = re.compile(r"\.(keys|account|processes|machines|containers)\.|(\.s|[a-z]S)ecret\Z")
"""Settings whose value is the name of a Secret, of its key or of a server."""
SECRET_ARGUMENT = re.compile(r"(?i)(pass|secret|token|key|credential)[^=]*=|://[^/]*@")
"""Matches a command-line argument that may hold a secret: a setting with a telling name, or a URL with a user."""
REDACTION_MARK = "[left out]"
MIN_SECRET_LENGTH = 6
"""A shorter secret may occur in any text by chance."""


def without_secret_patterns(text: str) -> str:
    """Replace whatever has the form of a secret with `REDACTION_MARK`."""
    for pattern in SECRET_PATTERNS:
        text = pattern.sub(lambda found: found.groupdict().get("name", "") + REDACTION_MARK, text)
    return text


def may_occur_by_chance(secret: str) -> bool:
    """Return whether a secret may well occur in our own text by chance."""
    return len(secret) < MIN_SECRET_LENGTH or bool(_WORDS_OR_NUMBER.fullmatch(secret))


def key_holds_secret(key: str, value: str) -> bool:
    """Return whether a setting's dotted key says that its value is a secret, rather than the name or place of one."""
    return bool(value and _SECRET_KEY.search(key) and not _NAMING_KEY.search(key) and not REFERS_TO_SECRET.match(value))
