"""The report's chart of what BlinkChamber's own monitoring saw in a round."""

from __future__ import annotations

from chaosblink.judgement.checkers.rounds import Round
from chaosblink.report.graphs.canvas import Canvas, Figure, Look, chart, width_of
from chaosblink.report.graphs.chart_round import PLOT, Row, Window, lines, looks_of, seconds


def metrics(recorded: Round, view: Window) -> Figure | None:
    """Draw the data of the platform's own monitoring, with its alerts; None if there is none."""
    events = recorded.metrics
    rows = [
        {"at": seconds(event.at, view.t0), "value": event.data["value"], "name": event.data["expression"]}
        for event in events
        if event.kind == "sample"
    ]
    alerts: list[Row] = [
        {"at": seconds(event.at, view.t0), "alert": f"{event.data['alert']} {event.data['status']}"}
        for event in events
        if event.kind == "alert"
    ]
    if not rows and not alerts:
        return None
    looks = looks_of(sorted({str(row["name"]) for row in rows}))
    summary = ", ".join(f"{alert['alert']} after {alert['at']:.1f} s" for alert in alerts) or "no alert"

    def draw(canvas: Canvas) -> None:
        x, top, bottom = lines(canvas, view, rows, "value", looks)
        for number, alert in enumerate(alerts):
            at, y = x(alert["at"]), top + 11 + number * 13 % (PLOT - 13)
            canvas.line([(at, top), (at, bottom)], Look("fail", "4 3"))
            canvas.text(min(at + 4, max(canvas.right - width_of(alert["alert"]), 0)), y, alert["alert"])

    return chart("Metrics and alerts of the platform", summary, draw, f"As Prometheus has them: {summary}.")
