"""Asks the servers from a pod of the suite. The user's machine may have no route to them, and no policy admits it."""

from __future__ import annotations

import json

from blinkchamber.cluster.release_suite import ReleaseJob
from blinkchamber.conformance import cluster
from chaosblink.platforms import Target

WHOLE_WITHIN_S = 120.0


def roles_when_redundant(target: Target) -> dict[str, str]:
    """Wait until every component is redundant, and return the role of each instance by its name."""
    lines: list[str] = []
    command = ["status", "--json", f"--within={WHOLE_WITHIN_S:g}"]
    ReleaseJob(cluster.as_release(target).api, command, target.options).run_and_remove(lines.append)
    assert "{" in lines, f"`chaosblink status` failed: {lines[-3:]}"
    status, _ = json.JSONDecoder().raw_decode("\n".join(lines[lines.index("{") :]))  # the log may also have warnings
    assert not status["not_redundant"], f"not redundant: {status['not_redundant']}"
    return {row["name"]: row["role"] for row in status["instances"]}
