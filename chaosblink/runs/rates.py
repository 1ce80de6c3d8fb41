"""Computes how often a run's clients send requests, and explains that choice in the report.

A path is one kind of client, such as `login`, with a usual interval between its operations. The pace (1, 2 or 4)
stretches all intervals on a machine with few spare cores. Beside the paths, Locust sends logins: either a few `users`
who wait for each answer, or `people` who arrive at a fixed rate. The platform's settings, `--load` and a baseline run
can each override the choice. A baseline is an earlier run with which this one is compared.

The path `STORE/fresh` opens a new connection for each write. The user's own paths are HTTP requests to the user's
application. `default_load` calls `default_rates`, and `run` then applies the overrides.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from dataclasses import asdict, dataclass, field, replace
from pathlib import Path
from typing import Any

import msgspec

from chaosblink.clients.locust import DEFAULT_USERS, LOGIN_RETRIES
from chaosblink.clients.paths import plugin_for_path as kind_of_path
from chaosblink.clients.spec import PathSpec
from chaosblink.history import USER_PATH_PREFIX, client_kind_of, store_of
from chaosblink.instances import PlatformError
from chaosblink.recording import run_facts
from chaosblink.recording.clients import MAX_PROBE_INTERVAL_MS

RATES_KEY = "rates"
"""The key in run.json, in the chart's values and in a platform file."""
LOGIN_PATH = "login"
"""The name of the path that logs in."""
_LOCUST_FIGURE = "Locust users"
"""The name of Locust's load among the rates in figures.json."""
BUSY_SHARE = 1 / 3
"""A path may have an operation open for this share of the time. It then takes at most a third of one core."""
MAX_INTERVAL_FACTOR = 32
"""The largest factor on an interval. Logins are then further apart than their deadline, so they never overlap."""
FULL_PACE, HALF_PACE, QUARTER_PACE = 1, 2, 4
"""The paces: factors on every interval."""
ROUND_CORES = 1.0
"""The cores of the reference machine that a round at full pace needs beyond the idle platform."""
SPARE_CORES_BY_PACE = {FULL_PACE: 2 * ROUND_CORES, HALF_PACE: 0.8 * ROUND_CORES, QUARTER_PACE: 0.0}
"""The spare cores from which a pace is worth trying. They leave room for cores that become half as fast."""
THINK_S = 1.0
"""The mean pause of Locust's users, unless the prober's logins are further apart."""
USUAL_LOAD = 22.0
"""The requests a second of Locust's arriving people on two cores."""
NO_CPU_REASON = "this machine has little CPU to spare"
_NUMBER = r"([1-9][0-9]{0,5}(?:\.[0-9]+)?)"
"""Matches a rate in a baseline's report, such as `200` or `12.5`."""
MIN_LOAD, MAX_LOAD, MAX_LOAD_ON_USER_PATHS = 2, 5000, 1000
"""The limits of `--load` in requests a second. One process sends the requests of all `paths`."""
NOTHING_TO_LOAD = (
    "a load needs logins or an application: add `identity` or `paths` to the platform file"
    " (--load does not apply to a locustfile)"
)


@dataclass(frozen=True, slots=True)
class PathCost:
    """A path's usual interval, and the CPU time that its operations take by design, as a password hash does."""

    usual_ms: float
    cost_ms: float | None


@dataclass(frozen=True, slots=True)
class PathRate(PathCost):
    """A path's cost, and the interval that was chosen for it."""

    interval_ms: float


@dataclass(frozen=True, slots=True)
class Rates:
    """The load of one run. `paths` has those that open connections; all others follow `pace`."""

    pace: int = FULL_PACE
    users: int = DEFAULT_USERS
    think_s: float = THINK_S
    paths: dict[str, PathRate] = field(default_factory=dict)
    spare_cores: float | None = None
    given: dict[str, float] = field(default_factory=dict)
    """The rates that the platform's settings state, by their keys."""
    load: float = 0.0
    """The requests a second that the user has set. The logins and each of the user's paths get an equal part."""
    capacity: float | None = None
    """The requests a second that the platform served without a fault, if the load is a share of them."""
    people: float = 0.0
    """The requests a second of Locust's arriving people if the user sets no load; 0 if it has `users` instead."""
    lowered_because: str = ""
    """Why `people` is below the usual load."""
    from_baseline: bool = False

    @property
    def loaded(self) -> list[str]:
        """The paths that share `load`."""
        return [path for path in self.paths if path == LOGIN_PATH or path.startswith(USER_PATH_PREFIX)]

    @property
    def arriving(self) -> float:
        """The requests a second of Locust's arriving people; 0 if it has `users`, who wait for each answer."""
        if LOGIN_PATH not in self.paths:
            return 0.0
        return self.load / len(self.loaded) if self.load else self.people

    @property
    def stated(self) -> str:
        """The load in a few words; empty if there are neither logins nor paths."""
        if total := self.load or self.arriving:
            share = f" ({100 * total / self.capacity:.0f} % of the capacity)" if self.capacity else ""
            return f"{total:g} requests a second{share}"
        users = f" and {self._users} of Locust" if LOGIN_PATH in self.paths else ""
        return f"{self.per_second:g} probes a second{users}" if self.loaded else ""

    @property
    def per_second(self) -> float:
        """The requests or probes a second that `stated` names."""
        if offered := self.load or self.arriving:
            return offered
        return round(sum(1000 / self.paths[path].interval_ms for path in self.loaded), 1)

    @property
    def _users(self) -> str:
        return f"{self.users} {'user' if self.users == 1 else 'users'}"

    def under(self, load: float, capacity: float | None = None) -> Rates:
        """Return these rates with a load that the user has set; PlatformError if it cannot be generated."""
        if not self.loaded:
            raise PlatformError(NOTHING_TO_LOAD)
        if conflicting := sorted({"users", "requests"} & self.given.keys()):
            raise PlatformError(f"--load and `{RATES_KEY}.{conflicting[0]}` both set the load: leave out one of them")
        per_path = load / len(self.loaded)
        # Locust sends the logins' part, so only the user's own paths get a new interval.
        own = {
            path: replace(self.paths[path], interval_ms=1000 / per_path) for path in self.loaded if path != LOGIN_PATH
        }
        if per_path * len(own) > MAX_LOAD_ON_USER_PATHS:
            raise PlatformError(
                f"`paths` can get at most {MAX_LOAD_ON_USER_PATHS} requests a second: choose a lower --load"
            )
        return replace(self, load=load, capacity=capacity, paths=self.paths | own)

    def applied(self, paths: list[PathSpec]) -> list[PathSpec]:
        """Return the paths with this run's intervals instead of their usual ones."""
        carry_the_load = set(self.loaded) - {LOGIN_PATH} if self.load else set()
        return [
            replace(path, interval_ms=path.interval_ms * self._factor(path), loaded=path.path in carry_the_load)
            for path in paths
        ]

    def _factor(self, path: PathSpec) -> float:
        """Return the factor on a path's usual interval. One that checks a password is slowed as much as the logins."""
        # A patient path, whose writes wait for their answer without a deadline, is slowed to a half at most.
        pace = min(self.pace, HALF_PACE) if path.patient else _interval_factor(path.interval_ms, self.pace)
        kind = kind_of_path(path.path)
        if kind and kind.checks_a_password:
            login = self.paths.get(LOGIN_PATH)
            login_factor = login.interval_ms / login.usual_ms if login else 0
            return login_factor if login_factor > self.pace else pace
        own_rate = self.paths.get(path.path) or self.paths.get(without_set_number(path.path))
        return own_rate.interval_ms / own_rate.usual_ms if own_rate else pace

    @property
    def summary(self) -> str:
        """The rates and the reasons for them, for the terminal and the report."""
        parts = [f"{_per_second_in_words(rate)} {_operations_in_words(path)}" for path, rate in self.paths.items()]
        load = f"Each second, we make {', '.join(parts)}" if parts else "No path opens new connections"
        if self.arriving:
            load += (
                f"; Locust sends {round(self.arriving, 1):g} requests, and retries a failed login {LOGIN_RETRIES} times"
            )
        elif LOGIN_PATH in self.paths:
            load += f"; Locust has {self._users}"
        return " ".join(f"{sentence}." for sentence in (load, *self._reasons()))

    def _reasons(self) -> Iterator[str]:
        if self.capacity:
            yield f"The capacity is {self.capacity:.0f} requests a second"
        if self.given:
            yield f"The settings fix these rates: {', '.join(self.given)}"
        yield from ["The rates are those of the baseline"] if self.from_baseline else self._why_lower()
        if (login := self.paths.get(LOGIN_PATH)) and login.interval_ms > login.usual_ms * HALF_PACE:
            yield f"An outage of logins under {round(login.interval_ms / 1000, 1):g} s can be missed"

    def _why_lower(self) -> Iterator[str]:
        if self.lowered_because and not self.load:
            yield f"The load is below the usual {USUAL_LOAD:g} requests a second, because {self.lowered_because}"
        if self.pace != FULL_PACE and "pace" not in self.given:
            why = "the servers' spare CPU is unknown" if self.spare_cores is None else NO_CPU_REASON
            yield f"We probe less often, because {why}"
        login = self.paths.get(LOGIN_PATH)
        if login and "logins" not in self.given and login.interval_ms > login.usual_ms * self.pace:
            yield f"Logins are rarer, to allow for a password hash of {login.cost_ms:.0f} ms (`bcrypt_cost`)"

    def facts(self) -> dict[str, Any]:
        """Return the entry of run.json."""
        return {RATES_KEY: {"summary": self.summary, "offered": self.load or self.arriving, **asdict(self)}}


def default_rates(costs: Mapping[str, PathCost], spare_cores: float | None, settings: Mapping[str, Any]) -> Rates:
    """Return rates that the platform carries easily, except where its settings state them.

    Without `spare_cores`, the servers' machines could not be measured, so the pace is the careful one.
    """
    given = {name: float(value) for name, value in (settings.get(RATES_KEY) or {}).items()}
    fitting_pace = HALF_PACE if spare_cores is None else pace_for(spare_cores)
    return _rates_at_pace(costs, int(given.get("pace", fitting_pace)), spare_cores, given)


def rates_like_baseline(baseline: Mapping[str, str], own: Rates) -> Rates:
    """Return `own` with the rates of a baseline run, so that the two can be compared. The user's own settings stay.

    `baseline` has each rate in the words of its report, such as `every 200 ms`.
    """

    def number_in(name: str, pattern: str, default: float) -> float:
        match = re.fullmatch(pattern, baseline.get(name, ""))
        return float(match[1]) if match else default

    paths = dict(own.paths)
    for path, rate in own.paths.items():
        if _settings_key(path) not in own.given:
            paths[path] = replace(rate, interval_ms=number_in(path, f"every {_NUMBER} ms", rate.interval_ms))
    pace = int(own.given.get("pace", number_in("pace", "([124])", own.pace)))
    rates = replace(own, paths=paths, pace=pace, think_s=_think_s(paths), from_baseline=True)

    # In the baseline, Locust had either a number of users, or people who arrived at a rate.
    if "users" in own.given:
        return rates
    if users := number_in(_LOCUST_FIGURE, _NUMBER, 0):
        return replace(rates, users=int(users), people=0.0)
    load = min(number_in(_LOCUST_FIGURE, f"arriving with {_NUMBER} requests a second", 0), MAX_LOAD)
    if not load:
        return rates
    if own.people:
        return replace(rates, people=load)
    can_take_a_load = own.loaded and "requests" not in own.given
    return rates.under(load) if can_take_a_load else rates


def baseline_load_share(baseline: Mapping[str, str]) -> str | None:
    """Return a baseline's `--load` if that was a share of the capacity."""
    match = re.fullmatch(r"arriving with about ([1-9][0-9]?|100) % of the capacity", baseline.get(_LOCUST_FIGURE, ""))
    return f"{match[1]}%" if match else None


def parse_load_option(text: str) -> tuple[float, bool]:
    """Return the number in a value of `--load`, and whether it is a percentage; PlatformError if it is unusable."""
    if match := re.fullmatch(r"([0-9]+(?:\.[0-9]+)?) ?(%|/s)?", text):
        number = float(match[1])
        is_share = match[2] == "%"
        least, most = (1, 100) if is_share else (MIN_LOAD, MAX_LOAD)
        if least <= number <= most:
            return number, is_share
    wanted = f"{MIN_LOAD} to {MAX_LOAD} requests a second, or 1% to 100% of the capacity"
    raise PlatformError(f"--load takes {wanted}, not {text[:40]!r}")


def load_at_percent(capacity: float, percent: float) -> float:
    """Return a share of the capacity as whole requests a second, within the limits of a load."""
    return float(min(max(MIN_LOAD, round(capacity * percent / 100)), MAX_LOAD))


def pace_for(spare_cores: float) -> int:
    """Return the quickest pace that these cores of the reference machine carry easily."""
    return next(pace for pace, needed in SPARE_CORES_BY_PACE.items() if spare_cores >= needed)


def _rates_at_pace(
    costs: Mapping[str, PathCost], pace: int, spare_cores: float | None, given: dict[str, float]
) -> Rates:
    """Return the rates at a pace. If logins are rarer than usual, Locust gets only one user."""
    paths = {}
    for path, cost in costs.items():
        per_second = given.get(_settings_key(path))
        interval_ms = round(1000 / per_second, 1) if per_second else _affordable_interval_ms(cost, pace)
        paths[path] = PathRate(cost.usual_ms, cost.cost_ms, interval_ms)
    login = paths.get(LOGIN_PATH)
    is_slowed = login.interval_ms > login.usual_ms if login else pace != FULL_PACE
    users = int(given.get("users", 1 if is_slowed else DEFAULT_USERS))
    return Rates(pace=pace, users=users, think_s=_think_s(paths), paths=paths, spare_cores=spare_cores, given=given)


def _think_s(paths: Mapping[str, PathRate]) -> float:
    return max(THINK_S, paths[LOGIN_PATH].interval_ms / 1000) if LOGIN_PATH in paths else THINK_S


def recorded_rates(run: Path) -> Rates:
    """Return the rates that a run has recorded; the usual ones if it has none."""
    return msgspec.convert(run_facts.read_as_stored(run).get("rates", {}), Rates)


def without_set_number(path: str) -> str:
    """Return `STORE/fresh` for `STORE-2/fresh`, because the replica sets of a store share one rate."""
    return f"{store_of(path).partition('-')[0]}/{client_kind_of(path)}"


def _interval_factor(usual_ms: float, pace: int) -> int:
    """Return the factor on an interval. Beyond a half, a path is slowed only while it can still time an outage."""
    while pace > HALF_PACE and usual_ms * pace > MAX_PROBE_INTERVAL_MS:
        pace //= 2
    return pace


def _affordable_interval_ms(cost: PathCost, pace: int) -> float:
    """Double the interval until the path is idle for most of it."""
    factor = _interval_factor(cost.usual_ms, pace)
    while factor < MAX_INTERVAL_FACTOR and (cost.cost_ms or 0) > BUSY_SHARE * cost.usual_ms * factor:
        factor *= 2
    return float(cost.usual_ms * factor)


def _settings_key(path: str) -> str:
    """Return the key of `rates` that sets a path's rate."""
    if path == LOGIN_PATH:
        return "logins"
    return "connections" if client_kind_of(path) == "fresh" else "requests"


def _operations_in_words(path: str) -> str:
    if path == LOGIN_PATH:
        return "logins"
    return f"{'new connections' if client_kind_of(path) == 'fresh' else 'requests'} to {store_of(path)}"


def _per_second_in_words(rate: PathRate) -> str:
    return f"{round(1000 / rate.interval_ms, 2):g}"
