"""A run's load depends on its machine, its deployment and its baseline, and never on the platform's speed."""

import json
from dataclasses import asdict, replace
from types import SimpleNamespace

import pytest

from chaosblink.experiments.options import Options
from chaosblink.history import MACHINE_EVENT, Event
from chaosblink.instances import Service
from chaosblink.platforms import Target
from chaosblink.recording.snapshot import Snapshot
from chaosblink.report.rates import load_figures, load_parameters
from chaosblink.runs import rate_choice, run_rates
from chaosblink.runs.rates_wording import rate_facts, rates_summary

STAND_IN, ZITADEL, NO_ARRIVALS = 0.45, 0.8, 0.0


class Unreachable(Target):
    """A platform without any address, so that a request to it would be an error."""

    def __init__(self, needs=STAND_IN, cost="4", settings=None, local=True, paths=()):
        self.settings, self._needs, self._local = settings or {}, needs, local
        self._services = {"identity": Service(settings={"bcrypt_cost": cost} if cost else {})}
        self._services |= {f"http-{name}": Service(settings={"url": "http://web.invalid/"}) for name in paths}

    def instances(self, _component=None):
        return [SimpleNamespace(name="db", component="nothing")]

    def local_process_location(self, _instance):
        return {"directory": "/nowhere"} if self._local else {}

    def extras(self):
        return SimpleNamespace(cores_under_load=lambda: self._needs, services=lambda: self._services, secrets="")


@pytest.fixture
def machine(monkeypatch):
    def become(cores, slowness=1.0, in_pod=False):
        monkeypatch.setattr(run_rates, "allowed_cores", lambda: 1 if in_pod else cores)  # as a run's pod has
        monkeypatch.setattr(run_rates.psutil, "cpu_count", lambda: cores)
        monkeypatch.setattr(run_rates, "measure_slowness", lambda _: slowness)
        monkeypatch.setattr(run_rates.names, "in_pod", lambda: in_pod)

    return become


@pytest.mark.parametrize(
    ("cores", "slowness", "in_pod", "needs", "pace", "load"),
    [
        (2, 1, False, STAND_IN, 2, 22),
        (2, 2, False, STAND_IN, 4, 22),
        (2, 3, False, STAND_IN, 4, 10),
        (2, 5, False, STAND_IN, 4, 4),
        (2, 1, False, ZITADEL, 2, 22),
        (2, 2, False, ZITADEL, 4, 10),
        (4, 1, False, STAND_IN, 1, 44),
        (32, 1, False, ZITADEL, 1, 176),
        (2, 1, False, 1.5, 4, 22),
        (2, 1.5, False, 1.5, 4, 4),
        (2, 1, True, 1.5, 4, 4),
        (2, 1, True, STAND_IN, 2, 22),
        (2, 2, True, STAND_IN, 4, 10),
        (2, 1, True, ZITADEL, 4, 22),
        (2, 2, True, ZITADEL, 4, 4),
        (32, 1, True, STAND_IN, 2, 22),
        (2, 1, True, NO_ARRIVALS, 2, 0),
        (2, 2, True, NO_ARRIVALS, 4, 0),
    ],
)
def test_the_load_follows_the_machine(machine, cores, slowness, in_pod, needs, pace, load):
    machine(cores, slowness, in_pod)
    found = run_rates.choose_rates(Unreachable(needs))
    assert (found.pace, found.arrival_rate) == (pace, load)
    assert ("usual 22 requests a second, because this machine has little" in rates_summary(found)) == (0 < load < 22)


@pytest.mark.parametrize(("cores", "load"), [(2, 10), (4, 22)])
def test_a_node_that_boots_on_our_few_cores_gets_room(machine, cores, load):
    machine(cores, in_pod=True)
    assert run_rates.choose_rates(Unreachable(), loses_a_node=True).arrival_rate == load


@pytest.mark.parametrize(
    ("cores", "cost", "interval_ms", "load"),
    [(2, "12", 800, 10), (8, "12", 800, 44), (8, "13", 1600, 10), (8, "14", 3200, 4)],
)
def test_a_costly_password_hash_gets_fewer_logins(machine, cores, cost, interval_ms, load):
    machine(cores)
    found = run_rates.choose_rates(Unreachable(cost=cost))
    assert (found.paths["login"].interval_ms, found.arrival_rate) == (interval_ms, load)


@pytest.mark.parametrize(("cores", "slowness", "interval_ms"), [(8, 1, 200), (2, 1, 1600), (2, 2, 3200)])
def test_a_platform_that_is_too_heavy_gets_fewer_timed_logins(machine, cores, slowness, interval_ms):
    machine(cores, slowness)
    assert run_rates.choose_rates(Unreachable(2.6)).paths["login"].interval_ms == interval_ms


def test_servers_elsewhere_get_careful_rates_that_can_still_time_an_outage(machine):
    machine(64)
    found = run_rates.choose_rates(Unreachable(NO_ARRIVALS, cost="", local=False, paths=["cart"]))
    assert ([rate.interval_ms for rate in found.paths.values()], found.users, found.arrival_rate) == ([800, 400], 1, 0)


def test_a_stated_pace_gets_the_usual_load_on_any_machine(machine):
    for cores in (0.4, 64):
        machine(cores)
        assert run_rates.choose_rates(Unreachable(settings={"rates": {"pace": 1}})).arrival_rate == 22


def test_one_quick_moment_does_not_make_slow_cores_look_fast(monkeypatch):
    samples = [Event(at, MACHINE_EVENT, {"work_us": 2700 if at else 900}) for at in range(9)]
    monkeypatch.setattr(run_rates.specs, "observer_spec", lambda *_: SimpleNamespace(processes={}))
    monkeypatch.setattr(run_rates.machine, "_sample_for_two_seconds", lambda _: samples)
    assert run_rates.measure_slowness(Unreachable()) == 3


def stated(chosen):
    """Return the rates as figures.json has them."""
    return load_parameters(SimpleNamespace(facts_with_shards=[rate_facts(chosen)]))


def with_baseline(baseline, target, load=None):
    figures = figures_of(baseline)
    assert stored_in_words(stated(baseline)).load_to_copy == figures, "an earlier release's baseline gives the same"
    options = Options(load=load, baseline_rates=json.dumps(asdict(figures)))
    return run_rates.choose(target, None, print, options, False)


def figures_of(*shards):
    return load_figures(SimpleNamespace(facts_with_shards=[rate_facts(each) for each in shards]))


def stored_in_words(rates):
    return Snapshot("run", "", "1", "local", "", {}, {}, {}, {}, {}, {}, rates=rates)


@pytest.mark.parametrize("load", [None, "60"])
@pytest.mark.parametrize("deployed", [{}, {"needs": NO_ARRIVALS}, {"needs": 0, "paths": ["cart"]}, {"cost": "14"}])
@pytest.mark.parametrize(("then", "now"), [(8, 0.7), (0.7, 8)])
def test_a_run_takes_the_rates_of_its_baseline(machine, then, now, deployed, load):
    machine(then)
    baseline = run_rates.choose(Unreachable(**deployed), None, print, Options(load=load), False)
    machine(now)
    found = with_baseline(baseline, Unreachable(**deployed))
    assert (stated(found), found.arrival_rate) == (stated(baseline), baseline.arrival_rate)
    assert "The rates are those of the baseline" in rates_summary(found)


def test_the_users_rates_win_over_those_of_the_baseline(machine):
    machine(2)
    baseline = run_rates.choose_rates(Unreachable())
    assert with_baseline(baseline, Unreachable(), load="50").arrival_rate == 50
    assert with_baseline(baseline, Unreachable(settings={"rates": {"logins": 1}})).paths["login"].interval_ms == 1000


def test_a_baseline_at_a_share_of_the_capacity_gives_that_share(machine, monkeypatch):
    machine(2)
    monkeypatch.setattr(run_rates.capacity, "measure_requests_per_s", lambda *_: 300.0)
    assert with_baseline(run_rates.choose_rates(Unreachable()).with_load(100, 200), Unreachable()).arrival_rate == 150


def test_rates_that_a_baseline_does_not_state_clearly_are_chosen_anew(machine):
    machine(2)
    own = run_rates.choose_rates(Unreachable())
    unclear = {"login": "every 0 ms", "pace": "2 or 4", "Locust users": "many"}
    slower = {path: replace(rate, interval_ms=2 * rate.interval_ms) for path, rate in own.paths.items()}
    differing_shards = figures_of(replace(own, pace=4, people=3, paths=slower), own)
    for baseline in (stored_in_words(unclear).load_to_copy, differing_shards):
        assert rate_choice.rates_like_baseline(baseline, own) == replace(own, from_baseline=True)


def test_a_platform_file_that_states_its_cores_gets_arriving_people(machine):
    machine(2, in_pod=True)
    platform = Unreachable(NO_ARRIVALS)
    platform.settings = {"rates": {"cores": STAND_IN}}
    assert run_rates.choose_rates(platform).arrival_rate == 22
