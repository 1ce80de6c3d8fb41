"""Reads a repmgr.conf with the files that it includes, in the way of configfile-scan.l in repmgr 5."""

from __future__ import annotations

import posixpath
import re
from collections.abc import Callable
from dataclasses import dataclass

_LINE = re.compile(r"(?m)^[ \t]*(\w+)[ \t]*=?[ \t]*(?:'((?:[^'\\\n]|''|\\.)*)'|([^\s#]*))")
"""A name, an optional `=`, and a value with or without quotes."""
_MAX_FILES = 50
"""Further includes count as unreadable, which also ends a circle."""


def parse_lines(text: str) -> list[tuple[str, str]]:
    """Return the names and values in the order of their lines. The last one of a name counts."""
    return [(name, re.sub(r"['\\]'", "'", quoted) or plain) for name, quoted, plain in _LINE.findall(text)]


@dataclass
class ConfReader:
    """Reads a server's configuration files. `read` and `names_in` return None for a path that is unreadable."""

    read: Callable[[str], str | None]
    names_in: Callable[[str], list[str] | None]
    _opened: int = 0

    def settings(self, path: str) -> dict[str, str] | None:
        """Return a file's settings with those that it includes; None if it cannot be read.

        An unreadable include becomes a setting `include` or `include_dir`, so that the rules can report it.
        """
        self._opened += 1
        if self._opened > _MAX_FILES or (text := self.read(path)) is None:
            return None
        merged: dict[str, str] = {}
        for name, value in parse_lines(text):
            place = posixpath.join(posixpath.dirname(path), value)
            directive = name.lower()
            if directive == "include_dir":
                merged |= self._settings_in_folder(place)
            elif directive not in ("include", "include_if_exists"):
                merged[name] = value
            elif (included := self.settings(place)) is not None:
                merged |= included
            elif directive == "include" or self._opened > _MAX_FILES:
                merged["include"] = place
        return merged

    def _settings_in_folder(self, folder: str) -> dict[str, str]:
        if (names := self.names_in(folder)) is None:
            return {"include_dir": folder}
        merged: dict[str, str] = {}
        for name in sorted(each for each in names if each.endswith(".conf") and not each.startswith(".")):
            included = self.settings(posixpath.join(folder, name))
            merged |= {"include_dir": folder} if included is None else included
        return merged
