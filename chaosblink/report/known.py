"""Reads a team's list of known failures: promises that may be broken until a day, each with its reason."""

from __future__ import annotations

import json
from datetime import date
from pathlib import Path
from typing import Annotated, Literal

import msgspec

from chaosblink import yaml_files
from chaosblink.instances import PlatformError
from chaosblink.signoff.signature import Waiver, is_text

_LONGEST_REASON = 300
"""The most characters in a reason, which becomes that of a waiver when the run is signed."""
_LONGEST_LIST = 100_000
"""The most characters in a list, which reaches a cluster's Job as one argument."""


class Known(msgspec.Struct, frozen=True, forbid_unknown_fields=True, omit_defaults=True):
    """One entry, in the words of `sign --waive`. It covers only one `verdict`."""

    promise: str | tuple[str, ...]
    until: date
    reason: Annotated[str, msgspec.Meta(max_length=_LONGEST_REASON)]
    verdict: Literal["fail", "unknown"] = "fail"

    @property
    def waivers(self) -> list[Waiver]:
        """One waiver for each of its promises."""
        named = [self.promise] if isinstance(self.promise, str) else self.promise
        return [Waiver(promise, self.until, " ".join(self.reason.split())) for promise in named]


def read(source: str) -> list[Known]:
    """Return the entries of a YAML file, or of a list that is written out in JSON."""
    written_out = source.startswith(("[{", "[]"))
    where = "--known" if written_out else source
    try:
        content = json.loads(source) if written_out else yaml_files.read_yaml(Path(source))
        entries = msgspec.convert([] if content is None else content, list[Known])
    except (ValueError, msgspec.ValidationError) as error:
        step = "write a list whose entries have `promise`, `until` (YYYY-MM-DD) and `reason`"
        raise PlatformError(f"{where}: {error}; {step}") from None
    for waiver in (waiver for entry in entries for waiver in entry.waivers):
        if not all(text and all(map(is_text, text)) for text in (waiver.promise, waiver.reason)):
            raise PlatformError(f"{where}: give {waiver.promise!a} a name and a reason, without control characters")
    if len(as_argument(entries)) > _LONGEST_LIST:
        raise PlatformError(f"{where} has over {_LONGEST_LIST:,} characters: list several promises in one entry")
    return entries


def as_argument(entries: list[Known]) -> str:
    """Return the list as a value of `--known` that needs no file."""
    return json.dumps(msgspec.to_builtins(entries)).replace("$", r"\u0024")  # Kubernetes would expand $(NAME)
