"""Draws the load that a round offered, and what became of it: a graph of requests a second for the report.

A round is one injection of a fault, at `t0`. The load comes from Locust, and from the clients of the user's own
applications, whose paths begin with USER_PATH_PREFIX. "Offered" requests are those that were planned. If Locust
simulates arriving people (`recorded.arrivals`), each arrival records the planned rate, and the requests sent may differ
from it.
"""

from __future__ import annotations

from collections.abc import Iterable
from statistics import fmean

from chaosblink.history import LOCUST_PATH, USER_PATH_PREFIX, Operation
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.report.graphs.canvas import Graph, Style, render_graph
from chaosblink.report.graphs.time_series import TimeAxis, draw_time_series, group_into_bins

BIN_S = 2
"""The seconds over which requests are counted for one point."""
_STYLES = {"offered": Style("ink", "4 3"), "sent": Style("line2", "2 2"), "served": Style("ok")}


def requests_graph(recorded: Round, axis: TimeAxis) -> Graph | None:
    """Draw the requests a second of Locust and of the user's paths; None if the round has neither."""
    clients = [
        client for path, client in recorded.clients.items() if path == LOCUST_PATH or path.startswith(USER_PATH_PREFIX)
    ]
    operations = [op for client in clients for op in client.operations]
    if not operations:
        return None
    bin_middles = [(index + 0.5) * BIN_S for index in range(int(axis.start / BIN_S), int(axis.end / BIN_S))]
    served_at = [op.end for op in operations if op.outcome == "ok"]
    curves = {
        "offered": _offered_per_second(recorded, operations, bin_middles, axis.t0),
        "served": _count_per_second(served_at, axis.t0),
    }
    note = "Requests a second. A request is served if it succeeds within its limit."
    if recorded.arrivals:
        curves["sent"] = _count_per_second((op.start for op in operations), axis.t0)
        note += " A login that fails sends fewer requests than were offered, and its retries send more."

    rows = [{"at": at, "name": name, "rate": curve.get(at, 0)} for name, curve in curves.items() for at in bin_middles]
    styles = {name: _STYLES[name] for name in curves}
    summary = f"{len(served_at):,} of {len(operations):,} requests were served"
    return render_graph(
        "Offered and served requests",
        summary,
        lambda canvas: draw_time_series(canvas, axis, rows, "rate", styles),
        note,
    )


def _offered_per_second(
    recorded: Round, operations: list[Operation], bin_middles: list[float], t0: int
) -> dict[float, float]:
    """Return the planned requests a second, by the middle of each bin."""
    if not recorded.arrivals:
        return _count_per_second((op.due for op in operations), t0)
    offered = _count_per_second((op.due for op in operations if op.path != LOCUST_PATH), t0)
    rates_by_bin = dict(
        group_into_bins(((arrival.due, arrival.rate) for arrival in recorded.arrivals), t0, BIN_S * 1000)
    )
    rate = recorded.arrivals[0].rate
    for at in bin_middles:
        rate = fmean(rates_by_bin.get(at, [rate]))  # a bin without an arrival keeps the previous rate
        offered[at] = offered.get(at, 0) + rate
    return offered


def _count_per_second(moments: Iterable[int], t0: int) -> dict[float, float]:
    """Return how many of these moments (ns) fall into a second, by the middle of each bin."""
    bins = group_into_bins(((moment, 1) for moment in moments), t0, BIN_S * 1000)
    return {middle: len(in_bin) / BIN_S for middle, in_bin in bins}
