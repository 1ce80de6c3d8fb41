"""A run's rates follow from the spare cores and the password hash, unless the platform's settings state them."""

from __future__ import annotations

import asyncio
import json
import time
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread
from typing import Any

import pytest

from blinkchamber.chart import chart_values, value_options
from chaosblink.clients import workload
from chaosblink.clients.spec import PathSpec, Spec
from chaosblink.experiments.options import Options
from chaosblink.instances import PlatformError, Service
from chaosblink.judgement import attempts
from chaosblink.platforms.file import platform_file
from chaosblink.runs import rate_choice, rates, run_rates, trial_clients
from chaosblink.runs.rates import PathCost, Rates
from chaosblink.runs.rates_wording import rate_facts, rates_summary
from chaosblink.system.text_files import FileError

USUAL = {"login": PathCost(200, 40), "postgresql/fresh": PathCost(100, None), "redis/fresh": PathCost(25, None)}
QUIET = 2.6
PATHS = [
    workload.login_path(),
    *workload.focus_paths("postgresql", 1),
    *workload.focus_paths("redis", 2),
    *workload.focus_paths("dovecot", 1),
]


def factors(chosen: Rates) -> dict[str, float]:
    """Return the paths whose interval differs from the usual one, with the factor."""
    pairs = zip(PATHS, chosen.with_intervals(PATHS), strict=True)
    return {old.path: new.interval_ms / old.interval_ms for old, new in pairs if old != new}


def test_a_quiet_machine_keeps_the_usual_rates() -> None:
    chosen = rate_choice.default_rates(USUAL, QUIET, {})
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
    chosen = rate_choice.default_rates(USUAL, spare_cores, {})
    assert (factors(chosen), chosen.users) == ({path.path: 2 for path in PATHS}, 1)
    assert f"We probe less often, {why}." in rates_summary(chosen)


def test_a_machine_without_spare_cores_gets_a_quarter_of_the_load() -> None:
    chosen = rate_choice.default_rates(USUAL, 0.2, {})
    assert {factors(chosen)[path] for path in ("login", "postgresql/fresh", "redis-2/persistent")} == {4}
    assert "We probe less often, because this machine has little CPU to spare." in rates_summary(chosen)


def test_a_quarter_spares_patient_paths_and_those_that_could_no_longer_time_an_outage() -> None:
    paths = [PathSpec("vault/patient", 100, 1000), PathSpec("vault/read", 400, 2000), PathSpec("vault/read", 250, 2000)]
    assert [path.interval_ms for path in rate_choice.default_rates({}, 0, {}).with_intervals(paths)] == [200, 800, 1000]


def test_an_expensive_password_hash_slows_only_the_paths_that_log_in() -> None:
    chosen = rate_choice.default_rates(USUAL | {"login": PathCost(200, 1000)}, QUIET, {})
    assert factors(chosen) == dict.fromkeys(("login", "dovecot/fresh", "dovecot/read", "dovecot/webmail"), 16)
    assert (chosen.users, chosen.think_s) == (1, 3.2)
    assert "1000 ms of CPU (see `bcrypt_cost`). An outage of logins under 3.2 s can be missed." in rates_summary(chosen)


def test_the_slowest_pace_can_still_time_the_mail() -> None:
    paths = rate_choice.default_rates(USUAL, 0, {}).with_intervals(workload.focus_paths("dovecot", 1))
    assert max(each.interval_ms for each in paths) <= 1000


def test_the_slowest_logins_never_overlap() -> None:
    [login] = rate_choice.default_rates({"login": PathCost(200, 5000)}, QUIET, {}).with_intervals(
        [workload.login_path()]
    )
    assert login.deadline_ms < login.interval_ms == 6400


def test_given_rates_win_over_the_usual_ones(tmp_path: Path) -> None:
    file = tmp_path / "shop.yaml"
    file.write_text("rates: {logins: 0.5, connections: 20, users: 3, pace: 1}")
    parts = platform_file.read(file)
    values = chart_values.with_chart_defaults(
        value_options.from_options((), ("rates.logins=0.5,rates.connections=20,rates.users=3,rates.pace=1",), ())
    )
    assert not parts
    for settings in (parts.content, values):
        chosen = rate_choice.default_rates(USUAL | {"login": PathCost(200, 1000)}, None, settings)
        assert [rate.interval_ms for rate in chosen.paths.values()] == [2000, 50, 50]
        assert (chosen.users, chosen.pace) == (3, 1)


@pytest.mark.parametrize("wrong", ["logins: 0", "logins: -1", "logins: fast", "users: 1.5", "pace: 3", "login: 1"])
def test_impossible_rates_are_refused(tmp_path: Path, wrong: str) -> None:
    file = tmp_path / "file.yaml"
    file.write_text(f"rates: {{{wrong}}}")
    with pytest.raises(FileError, match=r"rates\."):
        platform_file.read(file)
    with pytest.raises(PlatformError, match=r"rates\."):
        value_options.from_options((file,), (), ())


def test_the_rounds_use_the_rates_in_run_json(tmp_path: Path) -> None:
    chosen = rate_choice.default_rates(USUAL | {"login": PathCost(200, 1000)}, 0.3, {"rates": {"users": 4}})
    (tmp_path / "run.json").write_text(json.dumps(rate_facts(chosen)))
    assert rates.recorded_rates(tmp_path) == chosen


def test_a_confirming_run_keeps_the_rates_of_the_run_that_failed(tmp_path: Path) -> None:
    first = rate_choice.default_rates(USUAL | {"login": PathCost(200, 300)}, QUIET, {})
    (tmp_path / "first").mkdir()
    (tmp_path / "first/run.json").write_text(json.dumps(rate_facts(first)))
    unused: Any = None
    assert run_rates.choose(unused, attempts.second_run_folder(tmp_path / "first"), print, Options(), False) == first


def own_path(folder: Path, **settings: str) -> tuple[Spec, PathSpec]:
    told = Spec("run", str(folder), [], [], services={"http-cart": Service(settings=settings)})
    return told, workload.application_paths(told)[0]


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
            time.sleep(takes_s)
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


@pytest.mark.parametrize(("takes_s", "status", "is_served"), [(0, 200, True), (0, 401, False), (1, 200, False)])
def test_a_trial_hardly_tries_a_path(tmp_path, takes_s, status, is_served):
    with serving(takes_s, status) as (url, asked):
        told, path = own_path(tmp_path, url=url)
        assert asyncio.run(trial_clients.is_served(told, PathSpec(path.path, 200, 500))) == is_served
    assert len(asked) == trial_clients.TRIES
