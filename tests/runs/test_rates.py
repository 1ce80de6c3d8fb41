"""A run's rates follow from what the platform's operations cost, unless its description sets them."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Event, Thread
from types import SimpleNamespace
from typing import Any

import pytest

from blinkchamber.chart import chart_values
from chaosblink import history
from chaosblink.clients import workload
from chaosblink.clients.spec import PathSpec, Spec
from chaosblink.instances import PlatformError, Service
from chaosblink.judgement import reruns
from chaosblink.platforms import platform_file
from chaosblink.runs import costs, rates, run
from chaosblink.runs.rates import Cost, Rates
from chaosblink.text_files import FileError

USUAL = {"login": Cost(200, 40), "postgresql/fresh": Cost(100, 6), "redis/fresh": Cost(25, 1)}
QUIET = 2.6
PATHS = [
    workload.login_path(),
    *workload.focus_paths("postgresql", 1),
    *workload.focus_paths("redis", 2),
    *workload.focus_paths("dovecot", 1),
]


def factors(chosen: Rates) -> dict[str, float]:
    """Return the paths whose interval differs from the usual one, with the factor."""
    pairs = zip(PATHS, chosen.applied(PATHS), strict=True)
    return {old.path: new.interval_ms / old.interval_ms for old, new in pairs if old != new}


def test_a_quiet_machine_keeps_the_usual_rates() -> None:
    chosen = rates.chosen(USUAL, QUIET, {})
    assert (factors(chosen), chosen.users, chosen.think_s) == ({}, 2, 1)


@pytest.mark.parametrize(
    ("spare_cores", "why"),
    [
        (0.9, "because this machine has little CPU to spare"),
        (1.9, "because this machine has little CPU to spare"),
        (None, "because the servers' spare CPU is unknown"),
    ],
)
def test_busy_cores_and_clusters_get_half_the_load(spare_cores: float | None, why: str) -> None:
    chosen = rates.chosen(USUAL, spare_cores, {})
    assert (factors(chosen), chosen.users) == ({path.path: 2 for path in PATHS}, 1)
    assert f"We probe less often, {why}." in chosen.summary


def test_a_machine_without_spare_cores_gets_a_quarter_of_the_load() -> None:
    chosen = rates.chosen(USUAL, 0.2, {})
    assert {factors(chosen)[path] for path in ("login", "postgresql/fresh", "redis-2/persistent")} == {4}
    assert "We probe less often, because this machine has little CPU to spare." in chosen.summary


def test_a_quarter_spares_patient_paths_and_those_that_could_no_longer_time_an_outage() -> None:
    paths = [PathSpec("vault/patient", 100, 1000), PathSpec("vault/read", 400, 2000), PathSpec("vault/read", 250, 2000)]
    assert [path.interval_ms for path in rates.chosen({}, 0, {}).applied(paths)] == [200, 800, 1000]


@pytest.mark.old_names
def test_rates_are_lowered_with_a_reason_and_never_raised(tmp_path: Path) -> None:
    first = rates.chosen(USUAL, 1, {"rates": {"connections": 8}})
    (tmp_path / "run.json").write_text(json.dumps({"seed": 7} | first.facts()))
    assert rates.lower(tmp_path, rates.QUARTER, "after round 2 of edge-kill", 3.61)
    assert not rates.lower(tmp_path, rates.HALF, "later", 2.3)
    assert [rate.interval_ms for rate in rates.of_run(tmp_path).paths.values()] == [800, 125, 125]
    stored = json.loads((tmp_path / "run.json").read_text())
    assert stored["seed"] == 7
    assert (
        "halved at first, and quartered after round 2 of edge-kill, because work took 3.6" in stored["rates"]["summary"]
    )


@pytest.mark.parametrize(
    ("spare", "settings", "carried_at", "tried", "chosen"),
    [
        (3, {}, 1, [(1, 44)], (1, 44)),
        (3, {}, 3, [(1, 44), (2, 22), (4, 22)], (4, 22)),
        (0.3, {}, 2, [(4, 22), (4, 10)], (4, 10)),
        (0.3, {}, 9, [(4, 22), (4, 10)], (4, 4)),
        (0.3, {"rates": {"pace": 2}}, 9, [], (2, 22)),
    ],
)
def test_a_run_gets_the_first_load_that_its_machine_carries(spare, settings, carried_at, tried, chosen, monkeypatch):
    seen = []

    def obstacle(_target, load, _progress):
        seen.append((load.pace, load.arriving))
        return "" if len(seen) == carried_at else costs._NO_CPU

    found = measured(monkeypatch, spare, obstacle, settings)
    assert (seen, (found.pace, found.arriving)) == (tried, chosen)
    assert ("usual 22 requests a second, because this machine is short" in found.summary) == (found.arriving < 22)


def measured(monkeypatch, spare, obstacle, settings, took=USUAL, loses_a_node=False):
    for name, stand_in in {"spare_cores": lambda: spare, "costs": lambda *_: took, "_obstacle": obstacle}.items():
        monkeypatch.setattr(costs, name, stand_in)
    extras = SimpleNamespace(takes_arrivals=bool)
    target = SimpleNamespace(instances=lambda: [1], whereabouts=bool, settings=settings, extras=lambda: extras)
    return costs.measured_rates(target, print, loses_a_node)


@pytest.mark.parametrize(("cores", "loses_a_node", "load"), [(2, False, 22), (2, True, 10), (4, True, 22)])
def test_a_node_that_boots_on_our_few_cores_gets_room(cores, loses_a_node, load, monkeypatch):
    monkeypatch.setattr(costs.names, "in_pod", lambda: True)
    monkeypatch.setattr(costs.psutil, "cpu_count", lambda: cores)
    assert measured(monkeypatch, 1, lambda *_: "", {}, loses_a_node=loses_a_node).arriving == load


def test_timeouts_beside_idle_cores_do_not_lower_the_usual_load(monkeypatch):
    found = measured(monkeypatch, 3, lambda *_: costs._TIMEOUTS, {})
    assert found.arriving == 22
    assert "because operations timed out although this machine had idle CPU" in found.summary


@pytest.mark.parametrize(("login_ms", "idle", "fits"), [(150, 0.4, True), (250, 0.4, False), (250, 0.8, True)])
def test_costly_logins_must_leave_half_of_the_spare_cpu(login_ms, idle, fits):
    load = rates.chosen(USUAL | {"login": Cost(200, login_ms)}, 0.5, {})
    assert costs._leaves_room(load, idle, slowness=2.8) == fits


def test_slow_logins_are_not_blamed_on_the_machine(monkeypatch):
    found = measured(monkeypatch, 3, lambda *_: "", {}, USUAL | {"login": Cost(200, 400)})
    assert found.arriving == 10
    assert "because a login takes over 300 ms" in found.summary
    assert "machine" not in found.summary


def test_an_expensive_password_hash_slows_only_the_paths_that_log_in() -> None:
    chosen = rates.chosen(USUAL | {"login": Cost(200, 1000)}, QUIET, {})
    assert factors(chosen) == dict.fromkeys(("login", "dovecot/fresh", "dovecot/read", "dovecot/webmail"), 16)
    assert (chosen.users, chosen.think_s) == (1, 3.2)
    assert "login (1000 ms). An outage of logins under 3.2 s can be missed." in chosen.summary


def test_the_slowest_pace_can_still_time_the_mail() -> None:
    paths = rates.chosen(USUAL, 0, {}).applied(workload.focus_paths("dovecot", 1))
    assert max(each.interval_ms for each in paths) <= 1000


def test_an_expensive_connection_slows_only_new_connections_to_that_store() -> None:
    assert factors(rates.chosen(USUAL | {"redis/fresh": Cost(25, 30)}, QUIET, {})) == {"redis-2/fresh": 4}


def test_the_slowest_logins_never_overlap() -> None:
    [login] = rates.chosen({"login": Cost(200, 5000)}, QUIET, {}).applied([workload.login_path()])
    assert login.deadline_ms < login.interval_ms == 6400


def test_a_path_that_failed_keeps_its_rate_and_is_named() -> None:
    chosen = rates.chosen(USUAL | {"login": Cost(200, None)}, QUIET, {})
    assert factors(chosen) == {}
    assert "The cost of login is unknown" in chosen.summary


def test_given_rates_win_over_the_measurement(tmp_path: Path) -> None:
    file = tmp_path / "shop.yaml"
    file.write_text("rates: {logins: 0.5, connections: 20, users: 3, pace: 1}")
    parts = platform_file.read(file)
    values = chart_values.complete(
        chart_values.of_options((), ("rates.logins=0.5,rates.connections=20,rates.users=3,rates.pace=1",), ())
    )
    assert not parts
    for settings in (parts.content, values):
        chosen = rates.chosen(USUAL | {"postgresql/fresh": Cost(100, 900)}, None, settings)
        assert [rate.interval_ms for rate in chosen.paths.values()] == [2000, 50, 50]
        assert (chosen.users, chosen.pace) == (3, 1)


@pytest.mark.parametrize("wrong", ["logins: 0", "logins: -1", "logins: fast", "users: 1.5", "pace: 3", "login: 1"])
def test_impossible_rates_are_refused(tmp_path: Path, wrong: str) -> None:
    file = tmp_path / "file.yaml"
    file.write_text(f"rates: {{{wrong}}}")
    with pytest.raises(FileError, match=r"rates\."):
        platform_file.read(file)
    with pytest.raises(PlatformError, match=r"rates\."):
        chart_values.of_options((file,), (), ())


def test_the_rounds_use_the_rates_in_run_json(tmp_path: Path) -> None:
    chosen = rates.chosen(USUAL | {"login": Cost(200, 1000)}, 0.3, {"rates": {"users": 4}})
    (tmp_path / "run.json").write_text(json.dumps(chosen.facts()))
    assert rates.of_run(tmp_path) == chosen


def test_a_confirming_run_keeps_the_rates_of_the_run_that_failed(tmp_path: Path) -> None:
    first = rates.chosen(USUAL | {"login": Cost(200, 300)}, QUIET, {})
    (tmp_path / "first").mkdir()
    (tmp_path / "first/run.json").write_text(json.dumps(first.facts()))
    unused: Any = None
    assert run._rates(unused, reruns.second(tmp_path / "first"), print) == first


def own_path(folder: Path, **settings: str) -> tuple[Spec, PathSpec]:
    told = Spec("run", str(folder), [], [], services={"http-cart": Service(settings=settings)})
    return told, workload.own_paths(told)[0]


@pytest.mark.parametrize(("limit", "limit_ms", "deadline_ms"), [("250ms", 250, 5000), ("8", 8000, 8000)])
def test_a_path_may_take_as_long_as_its_limit(tmp_path: Path, limit: str, limit_ms: int, deadline_ms: int) -> None:
    file = tmp_path / "shop.yaml"
    file.write_text(f"paths: {{cart: {{url: 'http://web/', limit: {limit}}}}}")
    path = own_path(tmp_path, **platform_file.read(file).paths["cart"])[1]
    assert (path.limit_ms, path.deadline_ms) == (limit_ms, deadline_ms)


@pytest.mark.parametrize("limit", ["0", "11s", "-1", "soon", "1e999"])
def test_an_impossible_limit_is_refused(tmp_path: Path, limit: str) -> None:
    file = tmp_path / "shop.yaml"
    file.write_text(f"paths: {{cart: {{url: 'http://web/', limit: {limit}}}}}")
    with pytest.raises(FileError, match="it takes 1 ms to 10 s"):
        platform_file.read(file)


@contextmanager
def serving(takes_s: float, status: int) -> Iterator[tuple[str, list[str]]]:
    """Yield the URL of a server on loopback, and the requests that it gets."""
    asked: list[str] = []

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            asked.append(self.path)
            Event().wait(takes_s)
            self.send_response(status)
            self.end_headers()

        def log_message(self, *_: Any) -> None:
            pass

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}/", asked
        finally:
            server.shutdown()


def test_the_cost_is_the_time_of_one_operation(tmp_path: Path) -> None:
    with serving(0.4, 200) as (url, asked):
        found = asyncio.run(costs.cost(*own_path(tmp_path, url=url)))
    assert found is not None
    assert (400 <= found < 1200, len(asked)) == (True, costs.FEWEST)


def test_a_path_that_refuses_has_no_cost_and_is_hardly_tried(tmp_path: Path) -> None:
    with serving(0, 401) as (url, asked):
        assert asyncio.run(costs.cost(*own_path(tmp_path, url=url))) is None
    assert len(asked) == costs.FEWEST


def test_a_path_that_times_out_costs_its_deadline(tmp_path: Path) -> None:
    with serving(1, 200) as (url, _):
        told, path = own_path(tmp_path, url=url)
        found = asyncio.run(costs.cost(told, PathSpec(path.path, 200, 200)))
    assert found is not None
    assert found >= 198


def test_one_quick_moment_does_not_make_slow_cores_look_fast(monkeypatch: pytest.MonkeyPatch) -> None:
    """The cores are quick only during the last pause, and otherwise take three times as long as the reference."""
    pauses = []

    def work() -> history.Event:
        return history.Event(0, "machine", {"work_us": 900 if len(pauses) == costs.IDLE_SAMPLES else 2700})

    monkeypatch.setattr(costs.psutil, "cpu_percent", lambda seconds, **_: pauses.append(seconds) or [10.0])
    monkeypatch.setattr(costs, "allowed_cores", lambda: 2)
    monkeypatch.setattr(costs.machine, "sample", work)
    assert costs.spare_cores() == 0.3
