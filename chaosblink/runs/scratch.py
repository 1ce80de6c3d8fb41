"""Removes what the clients wrote to a platform that is not ours."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import replace
from functools import partial
from pathlib import Path

from chaosblink import components
from chaosblink.clients import stores
from chaosblink.clients.spec import Spec
from chaosblink.platforms import Target
from chaosblink.platforms.local.bring_up import undisturbed
from chaosblink.runs.streams import Streams
from chaosblink.waiting import Timeout, until

CLEAN_WITHIN_S = 45.0
"""Seconds to wait for a leader that removes the data: half of the pod's grace period."""


@contextmanager
def removed(target: Target, streams: Streams, progress: Callable[[str], None]) -> Iterator[list[Spec]]:
    """Yield a list for the settings of each round's writers, and finally remove their data and that of the streams.

    What stays is printed, and counts as a trace of the last round's fault.
    """
    written: list[Spec] = []
    try:
        yield written
    finally:
        with undisturbed():
            left = remove(target, [each for each in (*written, streams.told) if each and each.tidy])
        for line in left:
            progress(f"  could not remove {line}: remove that yourself")
        if left and written and (file := Path(written[-1].folder, "round.json")).exists():
            about = json.loads(file.read_text())
            file.write_text(json.dumps(about | {"residue": about.get("residue", []) + left}, indent=1))


def remove(target: Target, written: list[Spec]) -> list[str]:
    """Remove the data of these clients from every store; return a line for each that is left."""
    left: list[str] = []
    for name in stores.written_to(written[0]) if written else ():
        try:
            until(partial(_cleaned, target, written, name), CLEAN_WITHIN_S, f"{name} is cleaned", every=1.0)
        except Timeout:
            kind = stores.of(written[0], name)
            left += dict.fromkeys(f"{kind.scratch.format(run=each.run)} in {kind.server.name}" for each in written)
    return left


def _cleaned(target: Target, written: list[Spec], name: str) -> bool:
    servers = components.of(target, name.partition("-")[0])
    [leader] = [each for each in servers.instances() if servers.role(each) == servers.leading]
    for spec in written:
        stores.of(replace(spec, instances=target.instances()), name).clean(leader)
    return True
