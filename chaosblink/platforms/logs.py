"""Makes the log of a user's server fit for a run's folder: bounded, and without secrets or the users' data."""

from __future__ import annotations

import csv
import io
import json
import re
from collections.abc import Iterable, Iterator
from contextlib import suppress
from typing import Any

from chaosblink.instances import Services
from chaosblink.platforms.file import rotation
from chaosblink.platforms.redaction import without_secrets
from chaosblink.system.redaction import LEFT_OUT

READ = 8_000_000
"""The most bytes that are fetched of one server's log in one round."""
KEPT = 500_000
"""The most characters that are kept of them: half from the beginning, where the fault is, and half from the end."""
_LEVEL = r"\b(?:DEBUG\d?|INFO|NOTICE|WARNING|ERROR|LOG|FATAL|PANIC|HINT)"
_MESSAGE = re.compile(rf"{_LEVEL}:  ")
"""Begins the message in a line of a database's log."""
_ONLY_DATA = re.compile(r'\b(?:STATEMENT|DETAIL|CONTEXT|QUERY):  |"type": ?"(?:request|response)"|\bargv\[\d+\]( =|:) ')
"""Marks a line without a message: a statement, a row, parameters, an audit record or a command's argument."""
_DATA_FOLLOWS = re.compile(
    r"(\bstatement: |\b(?:execute|parse|bind)(?: fetch from)? \S+: |\bplan:|\bAUDIT: |\b[Pp]arameters: "
    r"|sending an error to its \w+: |Latest backlog is: |during protocol error: |qbuf initial bytes: |string content: "
    r"|Protocol error(?: \(Master using the inline protocol\. Desync\?\))?: ).*",
    re.DOTALL,
)
"""After these words, a message quotes a statement or a command."""
_NAMED = (
    "relation|table|index|view|column|constraint|sequence|schema|database|user|role|host|address|server at|file"
    "|directory|segment|slot|standby|parameter|extension|function|type|socket|subscription|publication|point|worker"
)
"""In a message, a quoted text after one of these words is a name and no user data."""
_QUOTED = re.compile(rf'(?P<name>\b(?:{_NAMED}) "[^"\n]*"(?: changed to "[^"\n]*")?)|".*"|".*', re.DOTALL)
"""A name in quotes, or else a value. A value may contain quotes, so it reaches to the last one."""
_CONTINUES = re.compile(r"(?:\S+ |.{0,100}?\]: (?:\[[\d-]+\] )?)?(?:\t|#011| {4})")
"""A further line of a message is indented, perhaps after the time or name that a collector has added."""
_CSV = re.compile(rf"(?:\S+Z )?(?=\d{{4}}-[\d-]+ [\d:.]+ [^\s,]+,.*,{_LEVEL},\w{{5}},)")
_CSV_MESSAGE = 13
"""The column of the message in a CSV log. Statements and rows follow it."""
_DATA_FIELDS = {"statement", "query", "internal_query", "detail", "context", "audit"}
_CRASH_DETAILS = re.compile(
    r"(BUG REPORT START.*?\n)[^\n]*------ [A-Z].*?(?:\n(?=[^\n]*(?:BUG REPORT END|oO0OoO0))|\Z)", re.DOTALL
)
"""A crash report after its cause. It has the clients' commands, keys and dumps of memory."""


def cleaned(log: str, secrets: Iterable[str]) -> str:
    """Return what may be kept of a log. It is cut only between lines, because half a secret would not be found."""
    log = "\n".join(_own_messages(_CRASH_DETAILS.sub(r"\1", log)))
    if len(log) > KEPT:
        first, last = log[: KEPT // 2].rpartition("\n")[0], log[-KEPT // 2 :].partition("\n")[2]
        complete = last.rpartition("\n")[0]  # READ may have cut the last line
        log = f"{first}\n[chaosblink: this log is too long, so parts are left out]\n{complete}"
    return log.strip() and without_secrets(log.rstrip(), secrets) + "\n"


def _own_messages(log: str) -> Iterator[str]:
    """Yield the lines of a log without the statements, commands and rows that servers quote."""
    lines, in_data = iter(log.split("\n")), False
    for line in lines:
        if in_data and _CONTINUES.match(line):
            continue
        if csv_prefix := _CSV.match(line):
            line = line[: csv_prefix.end()] + _of_csv(line[csv_prefix.end() :], lines)
        elif (record := _of_json(line)) is not None:
            yield from filter(None, [record])
            continue
        data, message = _ONLY_DATA.search(line), _MESSAGE.search(line)
        if data and not (message and message.start() < data.start()):
            in_data = True
            continue
        kept = line[: message.end()] + _without_data(line[message.end() :]) if message else _without_quotation(line)
        in_data = kept != line
        yield kept


def _without_quotation(message: str) -> str:
    return _DATA_FOLLOWS.sub(rf"\1{LEFT_OUT}", message)


def _without_data(message: str) -> str:
    """Return a database's message without the statement or the values that it quotes."""
    return _QUOTED.sub(lambda found: found["name"] or LEFT_OUT, _without_quotation(message))


def _of_csv(record: str, lines: Iterator[str]) -> str:
    """Return a CSV record as a plain line with its time, level and message; it may go on in further `lines`."""
    while record.count('"') % 2 and (more := next(lines, None)) is not None:
        record += f" {more}"
    with suppress(csv.Error, IndexError):
        fields = next(csv.reader(io.StringIO(record, newline="")))
        return f"{fields[0]} {fields[_CSV_MESSAGE - 2]}:  {fields[_CSV_MESSAGE]}"
    return LEFT_OUT


def _of_json(line: str) -> str | None:
    """Return a database's JSON record without its data, and nothing of one that is cut. None for any other line."""
    if '"error_severity"' not in line and '"logger":"pgaudit"' not in line:
        return None
    before, brace, rest = line.partition("{")
    try:
        return before + json.dumps(json.loads(brace + rest, object_hook=_own_fields), separators=(",", ":"))
    except (ValueError, RecursionError):
        return ""


def _own_fields(record: dict[str, Any]) -> dict[str, Any]:
    kept = {name: value for name, value in record.items() if name not in _DATA_FIELDS}
    return kept | {name: _without_data(str(kept[name])) for name in ("message", "hint") if name in kept}


def secrets_of(services: Services) -> Iterator[str]:
    """Yield each line of the accounts' private files, and each value of those that are JSON, as headers are."""
    secret_files = [
        (service, name) for service in services.values() for name in service.files if name not in service.settings
    ]
    present, files = (
        [service.value(name) for service, name in secret_files],
        [service.files[name] for service, name in secret_files],
    )
    for content in dict.fromkeys([*present, *(each for file in files for each in rotation.other_values(file))]):
        yield from (line for line in content.splitlines() if not line.startswith("-----"))
        with suppress(ValueError):
            yield from _values(json.loads(content))


def _values(content: Any) -> Iterator[str]:
    if isinstance(content, str):
        yield from (content, content.rpartition(" ")[2], content.partition("=")[2].strip("="))  # `Token X`, `session=X`
    elif isinstance(content, dict | list):
        for each in content.values() if isinstance(content, dict) else content:
            yield from _values(each)
