"""A rolling restart: each outage is compared with the bound separately."""

from __future__ import annotations

from chaosblink.judgement.checkers import outage
from chaosblink.judgement.checkers.outage import each_outage
from tests.support.synthetic_history import a_round, around

PATH = "postgresql/persistent"


def test_many_short_outages_pass_although_their_sum_would_not() -> None:
    recorded = a_round(around([("fail", 1), ("ok", 4), ("fail", 1), ("ok", 4), ("fail", 1), ("ok", 5)]))
    found = each_outage.check(recorded, 1500, paths=[PATH])
    assert (found.verdict, found.measured) == ("pass", 1002.0)
    assert "3 times" in found.why
    assert outage.check(recorded, 1500, paths=[PATH]).verdict == "fail"


def test_any_outage_above_the_bound_fails() -> None:
    recorded = a_round(around([("fail", 1), ("ok", 4), ("fail", 2), ("ok", 5)]))
    found = each_outage.check(recorded, 1500, paths=[PATH])
    assert found.verdict == "fail"
    assert "at a time" in found.why


def test_a_path_that_never_recovered_does_not_pass() -> None:
    recorded = a_round(around([("ok", 4), ("fail", 1)]))
    assert each_outage.check(recorded, 1500, paths=[PATH]).verdict == "unknown"
    assert each_outage.check(a_round(around([("ok", 4), ("fail", 2)])), 1500, paths=[PATH]).verdict == "fail"


def test_an_unobserved_path_is_unknown() -> None:
    assert each_outage.check(a_round(around([("ok", 5)])), 1500, paths=["vault/fresh"]).verdict == "unknown"
