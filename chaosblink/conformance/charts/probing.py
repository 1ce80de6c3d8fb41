"""Learns which Helm values have an effect, by changing them, rendering the chart again and comparing.

A render takes time, and a chart may have hundreds of values. So a whole group of values is changed at once, and split
only if the render differs. The rule about unused values (`values.py`) is the caller.
"""

from __future__ import annotations

import os
import re
import time
from collections.abc import Iterable, Mapping
from concurrent.futures import ThreadPoolExecutor
from itertools import takewhile
from typing import Any

from chaosblink.conformance.charts.objects import merged, nested
from chaosblink.conformance.charts.renderer import Renderer

Key = tuple[str, ...]
"""The path of a value, such as `("db", "replicaCount")`."""
MOST_RENDERS = 400
"""The limit for one chart. Values that are still undecided then are reported as not tried."""


class Prober:
    """Compares renders with the unchanged one, except in lines that differ each time, such as random passwords."""

    def __init__(self, renderer: Renderer, given: dict[str, Any]) -> None:
        """`given` are the user's values, to which each change is applied."""
        self._renderer = renderer
        self._given = given
        self.renders = 0
        # A chart may print the time: as a date, as 14 digits, or in seconds since 1970.
        self._clock = re.compile(
            rf"\d{{4}}-\d\d-\d\d[ T]\d\d:[\d:.]+( \S+ \w+ m=\S+)?|\b(20\d{{12}}|{int(time.time()) // 10**5}\d{{5}})\b"
        )
        renderer.skip_schema()  # a changed value must not fail for its form
        # Three renders without a change show which lines are random.
        first, *others = [self._lines(manifests or "") for manifests in self._render_each([{}, {}, {}])]
        self.is_repeatable = len(first) > 1 and all(len(lines) == len(first) for lines in others)
        """Whether equal values give renders of equal length. Otherwise, lines cannot be compared."""
        self._length = len(first)
        self._objects = first.count("---")
        variants_by_line = enumerate(zip(first, *others, strict=False))
        self._stable = {index: variants[0] for index, variants in variants_by_line if len(set(variants)) == 1}
        """The lines that are the same in every render, by their index."""

    def _lines(self, manifests: str) -> list[str]:
        return self._clock.sub("", manifests).split("\n")

    def _render_each(self, changes: list[Mapping[Key, Any]]) -> list[str | None]:
        """Render once for each set of changes. The result is None where the chart refuses them."""

        def render(change: Mapping[Key, Any]) -> str | None:
            values = self._given
            for key, value in change.items():
                values = merged(values, nested(key, value))
            return self._renderer.with_values(values)

        self.renders += len(changes)
        with ThreadPoolExecutor(min(4, os.cpu_count() or 1)) as pool:
            return list(pool.map(render, changes))

    def _is_unchanged(self, manifests: str | None) -> bool:
        lines = self._lines(manifests or "")
        return len(lines) == self._length and all(lines[index] == line for index, line in self._stable.items())

    def without_effect(self, changes: Mapping[Key, Any], groups: Iterable[list[Key]]) -> tuple[set[Key], set[Key]]:
        """Return the keys whose change leaves the render as it is, and those left untried at the limit.

        `changes` has a new value for each key, and `groups` are the first sets to try. A new text that shows up in the
        render has proved its effect, and leaves its group. That does not hold if the number of objects has changed:
        then another change of the group may have turned on its template.
        """
        without_effect: set[Key] = set()
        waiting = [group for group in groups if group]
        while waiting and (renders_left := MOST_RENDERS - self.renders) > 0:
            tried = waiting[:renders_left]
            waiting = waiting[renders_left:]
            renders = self._render_each([{key: changes[key] for key in group} for group in tried])
            for group, manifests in zip(tried, renders, strict=True):
                if self._is_unchanged(manifests):
                    without_effect.update(group)
                elif len(group) > 1:
                    has_same_objects = manifests and manifests.split("\n").count("---") == self._objects
                    unproven = [
                        key for key in group if not (has_same_objects and _shows(changes[key], manifests or ""))
                    ]
                    if len(unproven) == len(group):
                        waiting += split(unproven)
                    elif unproven:
                        waiting.append(unproven)
        return without_effect, {key for group in waiting for key in group}

    def only_together(self, changes: Mapping[Key, Any]) -> set[Key]:
        """Return the keys whose changes have no effect alone, but together, as in a template's `or`.

        Changes are accumulated for as long as the render stays the same. That finds only the last one of such a set, so
        the search repeats with the known ones first, until it finds no more.
        """
        effective: list[Key] = []
        while True:
            accumulated: dict[Key, Any] = {}
            known_before = len(effective)
            waiting = [[key] for key in reversed(effective)] + [[key for key in changes if key not in effective]]
            while waiting:
                group = waiting.pop(0)
                tried = accumulated | {key: changes[key] for key in group}
                may_render = self.renders < MOST_RENDERS  # at the limit, every remaining key counts as effective
                if not group or (may_render and self._is_unchanged(self._render_each([tried])[0])):
                    accumulated = tried
                elif len(group) > 1:
                    waiting = split(group) + waiting
                elif group[0] not in effective:
                    effective += group
            if len(effective) == known_before:
                return set(effective)


def split(keys: list[Key]) -> list[list[Key]]:
    """Divide keys at the first level on which they differ."""
    names_by_level = zip(*keys, strict=False)
    depth = len(list(takewhile(lambda names: len(set(names)) == 1, names_by_level)))  # of their common beginning
    groups: dict[Key, list[Key]] = {}
    for key in keys:
        groups.setdefault(key[: depth + 1], []).append(key)
    return list(groups.values())


def changed(value: Any, serial: int) -> Any:
    """Return another value of the same type. Its texts end in a mark such as `zq7qz`, which no other value has."""
    if isinstance(value, bool):
        return not value
    if isinstance(value, int | float):
        return value + 1
    if isinstance(value, list):
        return [changed(one, serial) for one in value]
    if isinstance(value, dict):
        return {str(key): changed(one, serial) for key, one in value.items()}
    return f"{'' if value is None else value}zq{serial}qz"


def _shows(value: Any, manifests: str) -> bool:
    """Return whether the mark of a changed value is in the manifests."""
    mark = re.search(r"zq\d+qz", str(value))
    return bool(mark and mark[0] in manifests)
