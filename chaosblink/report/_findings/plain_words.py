"""Rewords a checker's reason for a reader. The stored one keeps its ids and milliseconds, because scripts read it."""

from __future__ import annotations

import re

from chaosblink.history import OWN_PATH
from chaosblink.judgement.checkers.durability import AS_CLIENTS, DIRECTLY
from chaosblink.report.answers import seconds

_ID = r"(?:\b[0-9a-f]{6}-[\w-]+-\d{6}|\b[\w-]+/[\w-]+\+\w+-\d+)\b"
_IDS = rf"{_ID}(?:, {_ID})*(?: and \d+ more)?"
_QUOTED = re.compile(r'("[^"]*"|`[^`]*`)')
_MILLISECONDS = re.compile(r"(?<![\w.])(\d+(?:\.\d+)?(?:e\+\d+)?) ms\b")
_TERMS = {
    rf" \({_IDS}\)|: {_IDS}(?=;|$)": "",
    rf" \([^()]*(?:{AS_CLIENTS}|{DIRECTLY})\)": "",
    _ID: "a write",
    r"its (?:failover|failure detector) alone waits": "with the servers' timeouts, any failover takes at least",
    r"\b([\w-]+)/persistent\b": r"\1 (open connections)",
    r"\b([\w-]+)/fresh\b": r"\1 (new connections)",
    rf"\b{OWN_PATH}([\w-]+)/(?:read|write)\b": r"\1",
    r"(\d) x (\w+):(?:deadline|timeout)\b": r"\1 timed out at the \2 step",
    r"(\d) x (\w+):(?:refused|connect)\b": r"\1 could not connect at the \2 step",
    r"(\d) x status:(\d{3})\b": r"\1 got HTTP \2",
    r"(\d) x (\w+):(\d{3})\b": r"\1 got HTTP \3 at the \2 step",
    r"(\d) x deadline-before-sending\b": r"\1 timed out waiting for a connection",
    r"(\d) x (?:deadline|timeout)(?![\w-])": r"\1 timed out",
    r"(\d) x refused\b": r"\1 could not connect",
    r"(\d) x too slow\b": r"\1 took too long",
    r"(\d) x ": r"\1 failed with ",
}


def reworded(why: str) -> str:
    """Return a reason in seconds, without operation ids and our clients' codes. Quotations stay as they are."""
    parts = _QUOTED.split(why)
    parts[::2] = map(_reworded, parts[::2])
    return "".join(parts)


def _reworded(text: str) -> str:
    for term, words in _TERMS.items():
        text = re.sub(term, words, text)
    return _MILLISECONDS.sub(lambda found: seconds(float(found[1])), text)


def clauses(why: str, number: int) -> list[str]:
    """Return what a reason says about one round, divided at its semicolons."""
    whole, *parts = re.split(r"(?:^|; )round (\d+): ", why)
    said = dict(zip(parts[::2], parts[1::2], strict=True)).get(str(number)) or whole or why
    return [each.strip() for each in re.findall(r'(?:"[^"]*"|\([^()]*\)|[^;])+', said)]
