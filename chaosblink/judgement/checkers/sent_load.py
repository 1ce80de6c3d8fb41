"""Was the stated load really sent? Requests that the platform itself held back are not missed."""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from itertools import pairwise
from statistics import median
from typing import Final

from chaosblink.history import LOCUST
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.judgement.checkers.windows import Span, covered, joined
from chaosblink.recording.files import ARRIVALS

LOCUST_RATE: Final = "locust_rate"
LEAST_SHARE = 0.8
"""A round counts if Locust sent this share of its load."""
WAITS_NS = 1_000_000_000
"""A request that takes longer holds back the rest of its visit."""
VISIT_NS = 3_000_000_000
"""How long a visit lasts. The load needs as long to reach its rate, at its start and after an outage."""


def shortfall(recorded: Round) -> str:
    """Say how much of its load Locust sent if that was too little; otherwise return nothing."""
    if not (rate := recorded.settings.get(LOCUST_RATE)) or LOCUST not in recorded.clients:
        return ""
    if not recorded.arrivals:
        return "Locust recorded no arriving people, so its load is not proven"
    share = min(_share_of_people(recorded), _share_of_requests(recorded, rate))
    if share >= LEAST_SHARE:
        return ""
    return (
        f"Locust sent only {int(100 * share)} % of its {round(rate, 1):g} requests a second "
        f"({100 * LEAST_SHARE:g} % needed): give it more CPU, or choose a lower --load"
    )


def missing_arrivals(recorded: Round) -> str:
    """Say for how long Locust's requests were recorded but not its people; nothing if a visit explains that time."""
    if not recorded.arrivals or LOCUST not in recorded.clients:
        return ""
    sent = sorted(op.start for op in recorded.clients[LOCUST].operations)
    if not sent:
        return ""
    dues = sorted(each.due for each in recorded.arrivals)
    apart = median([later - due for due, later in pairwise(dues)] or [0])
    slowest = max((each.end - each.due for each in recorded.arrivals if each.tries == 1), default=0)
    visits = [(each.due, each.end) for each in recorded.arrivals]
    held_back, longest = _held_back(recorded), 0
    for (_, start), (end, _) in pairwise(joined([(sent[0], sent[0]), *visits, (sent[-1], sent[-1])])):
        if between := sent[bisect_left(sent, start) : bisect_right(sent, end)]:
            longest = max(longest, between[-1] - between[0] - covered(held_back, between[0], between[-1]))
    if longest <= VISIT_NS + max(apart, min(slowest, VISIT_NS)):
        return ""
    return f"{ARRIVALS} is incomplete: it has no people for {longest / 1e9:.1f} s in which Locust sent requests"


def _share_of_people(recorded: Round) -> float:
    """Return the share of visits that Locust was ready to start. People arrive during an outage too."""
    return sum(person.outcome != "behind" for person in recorded.arrivals) / len(recorded.arrivals)


def _share_of_requests(recorded: Round, rate: float) -> float:
    """Return the requests sent, as a share of those that were due while the platform answered."""
    requests = recorded.clients[LOCUST].operations
    start, end = requests[0].start + VISIT_NS, requests[-1].start
    due = rate * (end - start - covered(_held_back(recorded), start, end)) / 1e9
    return len(requests) / due if due > 0 else 1.0


def _held_back(recorded: Round) -> list[Span]:
    requests = recorded.clients[LOCUST].operations
    spans = [(op.start, op.end) for op in requests if op.outcome != "ok" or op.end - op.start > WAITS_NS]
    spans += [(each.due, each.end) for each in recorded.arrivals if each.tries > 1 or each.outcome == "crowded"]
    return joined((start, end + VISIT_NS) for start, end in spans)
