"""Reads a .env file that the user has given to `--var-file`. No message shows a value, because it may be a secret."""

from __future__ import annotations

import io
from collections.abc import Iterator
from pathlib import Path

from dotenv.parser import parse_stream
from dotenv.variables import Variable, parse_variables

from chaosblink.system import text_files
from chaosblink.system.environment import CALLERS_ENVIRONMENT
from chaosblink.system.text_files import FileError

_TYPOGRAPHIC_QUOTES = (
    "\N{LEFT DOUBLE QUOTATION MARK}",
    "\N{LEFT SINGLE QUOTATION MARK}",
    "\N{DOUBLE LOW-9 QUOTATION MARK}",
)


def read_env_file(file: Path) -> Iterator[tuple[str, str]]:
    """Yield the names and values of a .env file; a message names the line and never its value."""
    for binding in parse_stream(io.StringIO(text_files.read_text(file))):
        name = binding.key
        value = binding.value
        raw_text = binding.original.string
        blank_lines = raw_text.removesuffix(raw_text.lstrip()).count("\n")  # the parser counts them into the binding
        place = f"{file}, line {binding.original.line + blank_lines}"
        written_value = raw_text.partition("=")[2].lstrip()
        if name is None and not binding.error:  # a comment, or the end of the file
            continue
        if name is None or value is None or not name.isidentifier() or "\0" in value:
            raise FileError(f"{place}: write it as NAME=VALUE, and close every quote")
        if written_value.startswith(_TYPOGRAPHIC_QUOTES):
            raise FileError(f"{place}: the value begins with a typographic quote; use plain ones")
        yield name, value if written_value.startswith("'") else _expanded(value, place)


def _expanded(value: str, place: str) -> str:
    """Replace each `${NAME}` in a value with a variable of the user's shell; FileError if that is not set."""
    parts = list(parse_variables(value))
    if any(
        isinstance(part, Variable) and part.default is None and part.name not in CALLERS_ENVIRONMENT for part in parts
    ):
        raise FileError(f"{place}: a ${{NAME}} in the value is not set; put the value in single quotes if it is text")
    return "".join(part.resolve(CALLERS_ENVIRONMENT) for part in parts)
