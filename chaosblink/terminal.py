"""Lets this process read and write UTF-8 in any locale, and print on any terminal, briefly or in detail."""

from __future__ import annotations

import codecs
import contextlib
import io
import locale
import os
import sys

from chaosblink.environment import LANGUAGE

SPELLED = {"\N{CHECK MARK}": "ok", "\N{BALLOT X}": "no", "\N{EN DASH}": "-", "\N{HORIZONTAL ELLIPSIS}": "..."}
"""Replacements for characters that a terminal's encoding lacks; others become a question mark."""

ENCODING = "CHAOSBLINK_ENCODING"
"""Environment: the terminal's encoding, if this process uses another one."""
VERBOSE = "CHAOSBLINK_VERBOSE"
"""Environment: 1 has the effect of `--verbose`."""


def is_verbose() -> bool:
    """Return whether the user has asked for every step and every promise."""
    return os.environ.get(VERBOSE) == "1"


def use_utf8() -> None:
    """Read and write files in UTF-8 in this process, whatever the locale, and print any text on any terminal."""
    with contextlib.suppress(locale.Error):
        locale.setlocale(locale.LC_CTYPE, LANGUAGE["LC_ALL"])
    codecs.register_error("spelled", _spelled)
    encoding = os.environ.pop(ENCODING, "")
    for stream in (sys.stdout, sys.stderr):
        if isinstance(stream, io.TextIOWrapper):
            stream.reconfigure(encoding=encoding or stream.encoding, errors="spelled")


def _spelled(error: UnicodeError) -> tuple[str, int]:
    if not isinstance(error, UnicodeEncodeError):
        raise error
    return "".join(SPELLED.get(sign, "?") for sign in error.object[error.start : error.end]), error.end
