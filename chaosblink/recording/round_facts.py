"""The content of round.json."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, TypedDict


class PathFacts(TypedDict, total=False):
    """How a path was probed. It is in `focus` if it measures the fault."""

    interval_ms: float
    deadline_ms: float
    limit_ms: float
    focus: bool


class _Unseen(TypedDict, total=False):
    """Why a store is out of our sight after a maintenance."""

    why: str
    moved_to: dict[str, Any]  # the `Instance` that its service now leads to
    retired: list[str]  # the listed servers that new members have replaced
    errors: list[str]  # only if it refuses our clients: the reasons that they record for that


class Trouble(TypedDict):
    """What spoilt a round's recording on our side: a recorder died, or our disk was full."""

    why: str
    since: int  # when all was last seen to be well (ns)
    damaged: list[str]  # the round's files that may lack lines from then on


class RoundFacts(TypedDict, total=False):
    """What a round did. Any key may be missing if the round ended early, or an earlier release recorded it."""

    # The plan: see `runs.plan.PlannedRound`.
    experiment: str
    round: int
    folder: str
    seed: int
    set: int
    delay_ms: int
    command: str
    repeats: int | None
    retimes: bool
    false_starts: Sequence[str]

    # The platform before the fault.
    wall: str
    monotonic_ns: int
    component: str
    led: str
    one_set: bool  # the servers' names then need not tell their set
    bounds: dict[str, Any]  # by component: the outage that its live settings allow
    waits: list[dict[str, Any]]
    detects_in_ms: float

    # The clients.
    paths: dict[str, PathFacts]
    patient_paths: list[str]
    under_load: bool
    load: str
    offered: float  # the requests or probes a second that `load` states
    locust_rate: float  # the requests a second that Locust must send; 0 if its users wait for each answer
    pace: int
    logins: str
    machine_watched: bool
    rules: Sequence[int]  # the release whose rules apply: see `releases`

    # The result.
    selector: str
    victims: list[str]
    held_until: int | None  # added from hold.json when the round is loaded
    readiness: dict[str, Any]  # added from readiness.json likewise
    redundant_ms: float | None
    normal_again: bool
    in_doubt_since: int
    not_back: list[str]
    unseen: dict[str, _Unseen]  # by component
    residue: list[str]
    ended_early: str
    own_trouble: Trouble
    not_begun: bool
    ends: dict[str, Sequence[int]]  # for each complete recording: its number of lines, and a checksum of the last

    # Only earlier releases wrote these.
    control: dict[str, Any]  # `at` (ns) when the round dropped its load, and the `outcome`
    described: bool
    disturbed_threshold: float
    toolkit: bool
