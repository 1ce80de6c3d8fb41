"""Follows the file in which a run keeps the current instances, because a server may come back at another address."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Callable
from pathlib import Path

from chaosblink.instances import Instance

LOOK_EVERY_S = 0.2


def read_book(path: Path) -> list[Instance]:
    """Return the instances of an address book; OSError or ValueError when it cannot be read."""
    return [Instance(**item) for item in json.loads(path.read_text(encoding="utf-8"))]


def update_instances(known: list[Instance], now: list[Instance]) -> None:
    """Update `known` in place to the current instances, followed by the earlier ones.

    An answer may still mention the address of a deleted pod, which must be resolved to a name. `current` omits the
    earlier ones.
    """
    earlier = [each for each in known if each not in now]
    known[:] = [*now, *earlier]


def current(known: list[Instance], component: str) -> list[Instance]:
    """Return a component's current instances: the first of each name."""
    by_name: dict[str, Instance] = {}
    for each in known:
        if each.component == component:
            by_name.setdefault(each.name, each)
    return list(by_name.values())


async def follow(book: str, update: Callable[[list[Instance]], None]) -> None:
    """Call `update` with the current instances whenever the address book changes; without a book, never."""
    seen = 0
    while book:
        await asyncio.sleep(LOOK_EVERY_S)
        path = Path(book)
        changed = path.stat().st_mtime_ns
        if changed != seen:
            seen = changed
            update(read_book(path))
    await asyncio.Future()  # until cancelled
