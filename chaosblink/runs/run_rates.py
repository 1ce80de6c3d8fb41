"""Decides a run's rates: by `--load`, else like `--baseline`, else as many as the spare cores can easily carry.

Cores are counted as those of a reference machine, so a machine that is twice as slow has half as many. The default
never times the platform, because a slow release must not earn a lighter load.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import msgspec
import psutil

from chaosblink.clients import extras, workload
from chaosblink.clients.locust import DEFAULT_USERS
from chaosblink.clients.paths import logins_of
from chaosblink.experiments.options import Options
from chaosblink.judgement import attempts
from chaosblink.observer import machine
from chaosblink.platforms import Target
from chaosblink.platforms.kubernetes import names
from chaosblink.recording.snapshot import Load
from chaosblink.runs import capacity, rate_choice, rates, specs, trial_clients
from chaosblink.runs.locustfiles import users_locustfile
from chaosblink.runs.rates import PathCost, Rates
from chaosblink.runs.rates_wording import NO_CPU_REASON, rates_summary
from chaosblink.system import plugins
from chaosblink.system.limits import allowed_cores

Progress = Callable[[str], None]
KUBERNETES_CORES = 0.7
"""The cores of the reference machine that Kubernetes itself takes on kind, where all nodes share one machine."""
LOGINS_PER_SECOND = 6
"""The logins of the usual load, including those that catch up after an outage. Each computes one password hash."""
LOAD_BY_SPARE_CORES = {16: 176.0, 8: 88.0, 2: 44.0, 0.3: rates.USUAL_LOAD}
"""Locust's requests a second by the spare cores that they need. One process can send each of them."""
LOW_LOAD, LOWEST_LOAD = 10.0, 4.0
"""Locust's requests a second without spare cores; and below `_CORES_FOR_THE_LOW_LOAD`, or with a very costly hash."""
_CORES_FOR_THE_LOW_LOAD = 0.5
_HEAVY_CORES = 1.2
"""Only a platform that needs more can be too heavy for the low load, as ZITADEL is on kind, or with Login v2."""
_CORES_FOR_A_BOOT = 4
"""On kind, a killed node boots again with all its pods. With fewer cores, that boot and the usual load do not fit."""
_COSTLIEST_HASH_MS = 300.0
"""A costlier password hash leaves no room for the usual load."""


def choose(
    target: Target, folder: Path | None, progress: Progress, options: Options, loses_a_node: bool
) -> rates.Rates:
    """Choose a run's rates. The second run of `--confirm` keeps the first's, so a failure never lightens the load.

    `folder` is the run's, and `loses_a_node` says that one of its experiments breaks a whole Kubernetes node.
    """
    if folder and folder.name.endswith(attempts.SECOND_RUN_SUFFIX):
        first_run = folder.with_name(folder.name.removesuffix(attempts.SECOND_RUN_SUFFIX))
        return rates.recorded_rates(first_run)
    chosen = choose_rates(target, loses_a_node)
    load = options.load
    if options.baseline_rates:
        baseline = msgspec.json.decode(options.baseline_rates, type=Load)
        chosen = rate_choice.rates_like_baseline(baseline, chosen)
        load = load or rate_choice.baseline_load_share(baseline)
    if load is not None:
        number, is_share = rates.parse_load_option(load)
        measured_capacity = capacity.measure_requests_per_s(target, progress) if is_share else None
        per_second = rates.load_at_percent(measured_capacity, number) if measured_capacity else number
        chosen = chosen.with_load(per_second, measured_capacity)
    progress(rates_summary(chosen))
    if load is not None and users_locustfile():
        progress(f"warning: --load does not apply to your locustfile, which keeps its {DEFAULT_USERS} users")
    return chosen


def choose_rates(target: Target, loses_a_node: bool = False) -> Rates:
    spec = workload.client_spec(target, run="rates", folder=Path(), paths=[])  # only read; no client is started
    hash_ms = logins_of(spec).hash_ms
    costs = {
        trial_clients.rate_name(path): PathCost(
            usual_ms=path.interval_ms, cost_ms=hash_ms if path.path == rates.LOGIN_PATH else None
        )
        for path in trial_clients.connecting_paths(spec)
    }
    if not _may_share_cores_with_servers(target):
        return rate_choice.default_rates(costs, spare_cores=None, settings=target.settings)

    machine_slowness = measure_slowness(target)
    # The cores that the platform says it needs under Locust's usual load. With 0, Locust gets no arrival rate.
    stated_cores = (target.settings.get(rates.RATES_KEY) or {}).get("cores")
    platform_cores = float(stated_cores or extras.for_target(target).cores_under_load())
    node_cores = psutil.cpu_count() or 1
    real_cores = node_cores if names.in_pod() else allowed_cores()  # our pod's CPU limit does not bind the servers
    cores = real_cores / machine_slowness

    spare_cores = cores - _cores_for_usual_load(platform_cores, hash_ms)
    if names.in_pod():
        # On kind, the servers share this node with Kubernetes itself. In other clusters their nodes may be busier than
        # ours, so we never count on more than one round needs.
        our_pods_limit = allowed_cores() / machine_slowness
        spare_cores = min(spare_cores - KUBERNETES_CORES, our_pods_limit, rate_choice.ROUND_CORES)
    needed = platform_cores + (KUBERNETES_CORES if names.in_pod() else 0)
    is_too_heavy = needed > _HEAVY_CORES and cores < needed
    if is_too_heavy and (login := costs.get(rates.LOGIN_PATH)):
        login_ms = 1000 * platform_cores / LOGINS_PER_SECOND + hash_ms
        costs[rates.LOGIN_PATH] = PathCost(login.usual_ms, login_ms * machine_slowness)
    chosen = rate_choice.default_rates(costs, spare_cores=round(max(0.0, spare_cores), 2), settings=target.settings)

    settings_fix_logins = "users" in chosen.given or "logins" in chosen.given
    if not platform_cores or settings_fix_logins:
        return chosen
    boot_takes_our_cores = loses_a_node and names.in_pod() and node_cores < _CORES_FOR_A_BOOT
    return _with_arrivals(chosen, cores < _CORES_FOR_THE_LOW_LOAD or is_too_heavy, hash_ms, boot_takes_our_cores)


def _may_share_cores_with_servers(target: Target) -> bool:
    """Return whether this machine's CPU says anything about the servers: we are in their cluster, or one runs here."""
    if names.in_pod():
        return True
    local_processes = map(target.local_process_location, target.instances())
    return any(local_processes)


def _cores_for_usual_load(platform_cores: float, hash_ms: float) -> float:
    if not platform_cores:
        return 0
    hashing_cores = LOGINS_PER_SECOND * hash_ms / 1000
    return platform_cores + hashing_cores


def _with_arrivals(chosen: Rates, lacks_cores: bool, hash_ms: float, boot_takes_our_cores: bool) -> Rates:

    def with_arrival_rate(load: float, why_lower: str = "") -> Rates:
        return replace(chosen, people=load, lowered_because=why_lower if load < rates.USUAL_LOAD else "")

    if hash_ms > _COSTLIEST_HASH_MS:
        # The work of hashing grows with the load, so the low load tolerates a proportionally costlier hash.
        fits_low_load = hash_ms * LOW_LOAD / rates.USUAL_LOAD <= _COSTLIEST_HASH_MS
        return with_arrival_rate(LOW_LOAD if fits_low_load else LOWEST_LOAD, "the password hash is costly")
    if boot_takes_our_cores:
        return with_arrival_rate(LOW_LOAD, "a lost node boots again on the same cores")
    if "pace" in chosen.given:  # the settings overrule our estimate of the spare cores
        return with_arrival_rate(rates.USUAL_LOAD)
    if lacks_cores:
        return with_arrival_rate(LOWEST_LOAD, NO_CPU_REASON)
    return with_arrival_rate(_highest_load_for(chosen.spare_cores or 0), NO_CPU_REASON)


def _highest_load_for(spare_cores: float) -> float:
    for needed_cores, load in LOAD_BY_SPARE_CORES.items():
        if spare_cores >= needed_cores:
            return load
    return LOW_LOAD


def measure_slowness(target: Target) -> float:
    """Return the machine's slowness, at least 1. Other programs add to it, but the platform's own processes do not."""
    # The observer's samplers measure the CPU use of the platform's processes, which `machine.measure_slowness` leaves
    # out.
    spec = specs.observer_spec(target, Path(), [])
    sampler_classes = plugins.load_all("samplers").values() if spec.processes else []
    samplers = [sampler_class(spec) for sampler_class in sampler_classes]
    return max(1.0, machine.measure_slowness(lambda: [event for sampler in samplers for event in sampler.sample()]))
