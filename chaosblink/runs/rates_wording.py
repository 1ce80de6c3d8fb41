"""Words a run's rates and the reasons for them."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import asdict
from typing import Any

from chaosblink.clients.locust import LOGIN_RETRIES
from chaosblink.history import client_kind_of, store_of
from chaosblink.runs.rates import FULL_PACE, HALF_PACE, LOGIN_PATH, RATES_KEY, USUAL_LOAD, PathRate, Rates

NO_CPU_REASON = "this machine has little CPU to spare"


def rate_facts(rates: Rates) -> dict[str, Any]:
    return {RATES_KEY: {"summary": rates_summary(rates), "offered": rates.load or rates.arrival_rate, **asdict(rates)}}


def load_in_words(rates: Rates) -> str:
    if total := rates.load or rates.arrival_rate:
        share = f" ({100 * total / rates.capacity:.0f} % of the capacity)" if rates.capacity else ""
        return f"{total:g} requests a second{share}"
    if not rates.load_sharing_paths:  # the probes of logins and of the user's application
        return ""
    users = f" and {_users_in_words(rates)} of Locust" if LOGIN_PATH in rates.paths else ""
    return f"{rates.total_per_second:g} probes a second{users}"


def rates_summary(rates: Rates) -> str:
    each_path = [f"{_per_second_in_words(rate)} {_operations_in_words(path)}" for path, rate in rates.paths.items()]
    load = f"Each second, we make {', '.join(each_path)}" if each_path else "No path opens new connections"
    if rates.arrival_rate:
        load += f"; Locust sends {round(rates.arrival_rate, 1):g} requests"
        load += f", and retries a failed login {LOGIN_RETRIES} times"
    elif LOGIN_PATH in rates.paths:
        load += f"; Locust has {_users_in_words(rates)}"
    return " ".join(f"{sentence}." for sentence in (load, *_reasons(rates)))


def _reasons(rates: Rates) -> Iterator[str]:
    if rates.capacity:
        yield f"The capacity is {rates.capacity:.0f} requests a second"
    if rates.given:
        yield f"The settings fix these rates: {', '.join(rates.given)}"
    if rates.from_baseline:
        yield "The rates are those of the baseline"
    else:
        yield from _why_below_usual(rates)
    login = rates.paths.get(LOGIN_PATH)
    if login and login.interval_ms > login.usual_ms * HALF_PACE:
        yield f"An outage of logins under {round(login.interval_ms / 1000, 1):g} s can be missed"


def _why_below_usual(rates: Rates) -> Iterator[str]:
    if rates.lowered_because and not rates.load:
        yield f"The load is below the usual {USUAL_LOAD:g} requests a second, because {rates.lowered_because}"
    if rates.pace != FULL_PACE and "pace" not in rates.given:
        why = "the servers' spare CPU is unknown" if rates.spare_cores is None else NO_CPU_REASON
        yield f"We probe less often, because {why}"
    login = rates.paths.get(LOGIN_PATH)
    if login and "logins" not in rates.given and login.interval_ms > login.usual_ms * rates.pace:
        yield f"Logins are rarer, because each needs {login.cost_ms:.0f} ms of CPU (see `bcrypt_cost`)"


def _users_in_words(rates: Rates) -> str:
    return f"{rates.users} {'user' if rates.users == 1 else 'users'}"


def _operations_in_words(path: str) -> str:
    if path == LOGIN_PATH:
        return "logins"
    return f"{'new connections' if client_kind_of(path) == 'fresh' else 'requests'} to {store_of(path)}"


def _per_second_in_words(rate: PathRate) -> str:
    return f"{round(1000 / rate.interval_ms, 2):g}"
