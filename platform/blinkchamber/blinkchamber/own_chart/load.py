"""Estimates the load that a chart carries on this machine. Nothing is timed, so a slow release earns no lighter one."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, field, replace

from kubernetes.utils import parse_quantity

from blinkchamber.components.identity import CORES_WITH_STAND_IN, CORES_WITH_ZITADEL, LOGIN_V2_S
from blinkchamber.own_chart.set_up import IDENTITY
from chaosblink.components.installers import COMPONENT_LABEL
from chaosblink.conformance.charts.objects import text_at
from chaosblink.conformance.charts.release import Container, Release
from chaosblink.experiments.options import Options
from chaosblink.platforms.file.file_schema import RATES
from chaosblink.platforms.file.platform_file import PATHS
from chaosblink.platforms.kubernetes.api import Json
from chaosblink.products.identity.entry import BCRYPT_COST
from chaosblink.products.identity.logins import USUAL_BCRYPT_COST, USUAL_HASH_MS
from chaosblink.runs.rate_choice import BUSY_SHARE
from chaosblink.runs.rates import QUARTER_PACE, USUAL_LOAD
from chaosblink.runs.run_rates import KUBERNETES_CORES, LOGINS_PER_SECOND, LOW_LOAD, LOWEST_LOAD

_ZITADEL_S, _LOGIN_V2_ITSELF_S = 0.08, 0.115
"""The CPU seconds of one login, without its password hash."""
_USUAL_REPLICAS = 2
"""Those with which CORES_WITH_ZITADEL was measured. Each further one runs all projections, and has its own pool."""
_USABLE_SHARE = 0.5
"""The rest of the CPU is for the failover, and for the logins that catch up after it."""
_FEWEST_TIMED_LOGINS, _TIMED_LOGINS_AT_LOWEST_LOAD = 0.1, 0.5


@dataclass(frozen=True)
class ChartLoad:
    rates: Json = field(default_factory=dict)
    """For the platform file."""
    per_second: float = 0
    """0 if the run may choose."""
    notes: tuple[str, ...] = ()

    def applied_to(self, options: Options) -> Options:
        return replace(options, load=f"{self.per_second:g}") if self.per_second else options


def choose(release: Release, platform: Json, options: Options, machine_cores: float) -> ChartLoad:
    """Whatever the user has said about the load wins: `--load`, a baseline, or `rates` in the platform file."""
    if IDENTITY not in platform:
        return ChartLoad()
    servers = release.servers_of_kind(IDENTITY)
    has_login_v2 = "login_service" in platform[IDENTITY] and platform[IDENTITY].get("login") != "api"
    cost = int(platform[IDENTITY].get(BCRYPT_COST, USUAL_BCRYPT_COST))
    hash_s = USUAL_HASH_MS / 1000 * 2.0 ** (cost - USUAL_BCRYPT_COST)
    page_s = LOGIN_V2_S if has_login_v2 else 0
    replicas = max(_USUAL_REPLICAS, sum(server.workload.replicas for server in servers))
    base = CORES_WITH_STAND_IN if any("stand-in" in server.image for server in servers) else CORES_WITH_ZITADEL
    cores = base * replicas / _USUAL_REPLICAS + LOGINS_PER_SECOND * page_s
    rates: Json = {"cores": min(99, round(cores, 2))}  # the run adds the hash itself
    if options.load or platform.get(RATES):
        return ChartLoad(rates)

    needed = cores + LOGINS_PER_SECOND * hash_s
    of_machine = f"it would take {needed:.1f} of this machine's {machine_cores:g} cores, beside Kubernetes and the test"
    pages = [one.containers[0] for one in release.workloads if one.labels.get(COMPONENT_LABEL) == "login"]
    share, why = min(
        [
            ((machine_cores - KUBERNETES_CORES) / needed, of_machine),
            *_shares_within_limits(servers, _ZITADEL_S + hash_s),
            *_shares_within_limits(pages if has_login_v2 else [], _LOGIN_V2_ITSELF_S),
        ]
    )
    carried = USUAL_LOAD * share * _USABLE_SHARE
    if carried >= USUAL_LOAD:
        return ChartLoad(rates)
    load = LOW_LOAD if carried >= LOW_LOAD else LOWEST_LOAD
    if load == LOWEST_LOAD:  # our timed logins would otherwise outnumber Locust's
        affordable = round(BUSY_SHARE / (_ZITADEL_S + hash_s + page_s), 1)
        logins = max(_FEWEST_TIMED_LOGINS, min(_TIMED_LOGINS_AT_LOWEST_LOAD, affordable))
        rates |= {"logins": logins, "pace": QUARTER_PACE}
    if options.baseline_rates:  # the timed logins stay as they were in the baseline's run
        return ChartLoad(rates)
    note = f"Logins got {load:g} requests a second. The usual {USUAL_LOAD:g} are too many: {why}. --load sets another."
    return ChartLoad(rates, load * (1 + len(platform.get(PATHS) or ())), (note,))  # each path gets an equal part


def _shares_within_limits(containers: list[Container], login_s: float) -> Iterator[tuple[float, str]]:
    """Yield the share of the usual load that each CPU limit allows while one pod is down, and the reason."""
    for container in containers:
        with suppress(ValueError):  # it has no limit
            if limit := float(parse_quantity(text_at(container.spec, "resources", "limits", "cpu"))):
                cores = limit * max(1, container.workload.replicas - 1)
                why = f"while one pod is down, the CPU limit of {container} leaves {cores:g} cores"
                yield cores / (LOGINS_PER_SECOND * login_s), why
