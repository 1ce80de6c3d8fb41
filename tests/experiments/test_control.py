"""If service does not return on a slow machine, a round tries the lightest load before it blames the platform."""

from __future__ import annotations

import asyncio
import time
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from chaosblink.clients import prober
from chaosblink.clients.spec import PathSpec
from chaosblink.history import MACHINE, Event, write_lines
from chaosblink.judgement.machine import REFERENCE_US
from chaosblink.judgement.slowness import CONTROL, NOT_RECOVERED, RECOVERED, TOO_SLOW
from chaosblink.platforms import PlatformError
from chaosblink.runs import control, false_start, rates, streams
from chaosblink.runs.gauge import Gauge, Usage
from tests.synthetic_scenarios import SECOND


def sampled(timeline: Path, *paces: tuple[float, int]) -> None:
    """Write the samples of a machine that had these paces for so many seconds each, until now."""
    each = [pace for pace, seconds in paces for _ in range(4 * seconds)]
    began = time.monotonic_ns() - len(each) * SECOND // 4
    events = [Event(began + n * SECOND // 4, MACHINE, {"work_us": p * REFERENCE_US}) for n, p in enumerate(each, 1)]
    write_lines(timeline, events)


def gauge_of(folder: Path, *paces: tuple[float, int]) -> Gauge:
    gauge = Gauge(folder / "samples.jsonl")
    sampled(folder / "samples.jsonl", *paces)
    return gauge


@pytest.mark.parametrize(
    ("pace", "recovers", "saturated", "outcome"),
    [
        (3.8, True, True, RECOVERED),
        (3.8, False, False, NOT_RECOVERED),
        (3.8, False, True, TOO_SLOW),
        (1.9, False, True, None),
    ],
    ids=["the load was too much", "CPU is left", "no CPU is left", "the platform burns the CPU of a calm machine"],
)
def test_the_lightest_load_tells_the_machine_from_the_platform(
    pace: float, recovers: bool, saturated: bool, outcome: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def patiently(troubles: Any, within: float) -> list[str]:
        assert within > control.CONTROL_S
        return streams.waited_in_vain(troubles, 30)  # the experiment ends the wait, however late it begins

    for module, name, value in (
        (control, "waited_in_vain", patiently),
        (control, "PATIENCE_S", 0),
        (control, "CONTROL_S", 0.2),
        (streams, "LOOK_EVERY_S", 0.01),
    ):
        monkeypatch.setattr(module, name, value)
    monkeypatch.setattr(Usage, "saturated", lambda _: saturated)
    gauge, lightened = gauge_of(tmp_path, (pace, 20)), []
    monkeypatch.setattr(gauge, "slow_since", lambda _: Gauge.slow_since(gauge, 0))
    tried = control.Control(gauge, print)
    tried.clients = [SimpleNamespace(lighten=lambda: lightened.append(True))]
    left = tried.waited_in_vain(lambda: [] if recovers and lightened else ["logins time out"], within=0.05)
    assert tried.facts(normal=not left).get(CONTROL, {}).get("outcome") == outcome
    assert (len(lightened), bool(tried.too_slow)) == (bool(outcome), outcome == TOO_SLOW)


@pytest.mark.parametrize(("pace", "held"), [(3.8, True), (1.9, False)])
def test_a_fault_is_not_undone_before_a_slow_machine_was_tried_at_the_lightest_load(
    pace: float, held: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(Usage, "saturated", lambda _: False)
    tried = control.Control(gauge_of(tmp_path, (pace, 20)), print)
    assert tried.needs_time() == held
    monkeypatch.setattr(control, "CONTROL_S", 0)
    assert not tried.needs_time()
    assert tried.facts(normal=True).get(CONTROL, {}).get("outcome") == (NOT_RECOVERED if held else None)


def test_a_prober_drops_to_the_lightest_load_while_it_runs(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    async def nothing(*_: Any) -> None:
        pass

    path: Any = SimpleNamespace(open=nothing, operate=nothing, close=nothing, op="read")
    recorder = prober.Recorder(tmp_path, ["a/read"])
    driven, stopping = prober.Prober(PathSpec("a/read", 10, 100), path, recorder, "x"), asyncio.Event()

    clock = SimpleNamespace(now=SECOND)
    monkeypatch.setattr(prober, "time", SimpleNamespace(monotonic_ns=lambda: clock.now))

    def lighten() -> None:
        driven.lighten()
        clock.now += 3 * SECOND // 10  # 30 operations at the full rate

    async def drive() -> None:
        asyncio.get_running_loop().call_soon(lighten)
        asyncio.get_running_loop().call_later(0.3, stopping.set)
        await driven.run(clock.now, stopping)

    asyncio.run(drive())
    assert 1 <= recorder.counts["a/read"]["due"] <= 3


@pytest.mark.parametrize(
    ("paces", "lowered"),
    [([(1, 20), (3.8, 8)], True), ([(1, 20), (3.8, 3)], False), ([(3.8, 4)], False), ([(2, 30)], False)],
    ids=["slow", "slow for a moment", "hardly measured", "calm at half the speed"],
)
def test_only_a_machine_that_stays_slow_lowers_the_rates(
    paces: Any, lowered: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(Usage, "saturated", lambda _: False)
    monkeypatch.setattr(rates, "allowed_cores", lambda: 2)
    experiment: Any = SimpleNamespace(component="vault", name="vault-leader-kill")
    clients = streams.Streams(experiment, tmp_path, experiment)
    clients.gauge = gauge_of(tmp_path, *paces)
    assert clients.follow_machine("after round 1") == lowered
    assert rates.of_run(tmp_path).pace == (rates.QUARTER if lowered else rates.FULL)


@pytest.mark.parametrize(("saturated", "expected"), [(False, [4, 2, 2]), (True, [16, 16, 16])])
def test_the_rates_rise_again_after_each_round_with_time_to_spare(
    saturated: bool, expected: list[int], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(Usage, "saturated", lambda _: saturated)
    experiment: Any = SimpleNamespace(component="vault", name="vault-leader-kill")
    rates.lower(tmp_path, rates.LIGHTEST, "at once", 4)
    for pace in expected:
        clients = streams.Streams(experiment, tmp_path, experiment)
        assert not clients.follow_machine("before a round")
        clients.recovered(tmp_path, 0, normal=False)
        clients.follow_machine("after a round")
        assert rates.of_run(tmp_path).pace == pace


def test_the_lightest_load_of_a_round_needs_new_clients_but_lowers_no_rate(tmp_path: Path) -> None:
    experiment: Any = SimpleNamespace(component="vault", name="vault-leader-kill")
    clients = streams.Streams(experiment, tmp_path, experiment)
    clients.lighten()
    assert clients.follow_machine("after round 1")
    assert rates.of_run(tmp_path).pace == rates.FULL


@pytest.mark.parametrize(("hit", "starts_again"), [(False, True), (True, False)])
def test_a_round_on_a_slow_machine_starts_again_unless_its_fault_has_hit(
    hit: bool, starts_again: bool, tmp_path: Path
) -> None:
    (tmp_path / "go").touch()
    write_lines(tmp_path / "timeline.jsonl", [Event(0, "fault", {"event": "bitten" if hit else "injecting"})])
    with pytest.raises(PlatformError) as raised, false_start.noticed(tmp_path / "go", gauge_of(tmp_path, (3.8, 9))):
        raise PlatformError("the servers did not answer")
    assert isinstance(raised.value, false_start.FalseStart) == starts_again


@pytest.mark.parametrize(
    ("slowness", "saturated", "pace"),
    [(3.8, True, rates.LIGHTEST), (3.8, False, rates.QUARTER), (2.5, True, rates.QUARTER)],
    ids=["starved", "CPU is left", "hardly slow"],
)
def test_a_round_that_starves_the_machine_leads_to_the_lightest_load(slowness, saturated, pace, tmp_path, monkeypatch):
    monkeypatch.setattr(Usage, "saturated", lambda _: saturated)
    monkeypatch.setattr(rates, "allowed_cores", lambda: 2)
    experiment: Any = SimpleNamespace(component="vault", name="vault-leader-kill")
    clients = streams.Streams(experiment, tmp_path, experiment)
    clients.gauge, clients.usage.since = gauge_of(tmp_path, (slowness, 20)), 0
    clients.recovered(tmp_path, 0, normal=False)
    assert clients.follow_machine("after round 1")
    assert rates.of_run(tmp_path).pace == pace


def test_the_lightest_load_still_fills_a_window_on_every_path():
    paths = [PathSpec("postgresql/persistent", usual_ms, 2000) for usual_ms in (10, 40, 100, 200, 400)]
    assert [each.interval_ms for each in rates.Rates(rates.LIGHTEST).applied(paths)] == [160, 640, 800, 800, 800]
