"""Draws the load that a round offered, and what became of it."""

from __future__ import annotations

from collections.abc import Iterable
from statistics import fmean

from chaosblink.history import LOCUST, OWN_PATH
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.report.graphs.canvas import Figure, Look, chart
from chaosblink.report.graphs.chart_round import Window, binned, lines

BIN_S = 2
_LOOKS = {"offered": Look("ink", "4 3"), "sent": Look("line2", "2 2"), "served": Look("ok")}


def requests(recorded: Round, view: Window) -> Figure | None:
    """Draw the requests a second of Locust and of the user's paths; None if the round has neither."""
    clients = [each for path, each in recorded.clients.items() if path == LOCUST or path.startswith(OWN_PATH)]
    every = [op for each in clients for op in each.operations]
    if not every:
        return None

    def per_second(moments: Iterable[int]) -> dict[float, float]:
        return {at: len(in_bin) / BIN_S for at, in_bin in binned(((at, 1) for at in moments), view.t0, BIN_S * 1000)}

    good = [op.end for op in every if op.outcome == "ok"]
    offered = per_second(op.due for op in every if op.path != LOCUST or not recorded.arrivals)
    curves = {"offered": offered, "served": per_second(good)}
    moments = [(index + 0.5) * BIN_S for index in range(int(view.start / BIN_S), int(view.end / BIN_S))]
    note = "Requests a second. A request is served if it succeeds within its limit."
    if recorded.arrivals:
        rate = recorded.arrivals[0].rate
        rates = dict(binned(((each.due, each.rate) for each in recorded.arrivals), view.t0, BIN_S * 1000))
        for at in moments:
            rate = fmean(rates.get(at, [rate]))
            offered[at] = offered.get(at, 0) + rate
        curves["sent"] = per_second(op.start for op in every)
        note += " A login that fails sends fewer requests than were offered, and its retries send more."
    rows = [{"at": at, "name": name, "rate": curve.get(at, 0)} for name, curve in curves.items() for at in moments]
    looks, summary = {name: _LOOKS[name] for name in curves}, f"{len(good):,} of {len(every):,} requests were served"
    return chart("Offered and served requests", summary, lambda canvas: lines(canvas, view, rows, "rate", looks), note)
