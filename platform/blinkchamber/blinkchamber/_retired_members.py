"""Members that today's classes have lost, and functions that became methods. `restore` puts them back."""

from __future__ import annotations

import time
import warnings
from collections.abc import Callable
from functools import cached_property, partial
from types import ModuleType
from typing import Any

from blinkchamber._retired import CHANGED, Also, _alias, _now


def _add_by_task(group: Any, commands: Any) -> None:
    """Add commands to the command line. One with a known name keeps that name's place on the help page."""
    for command in commands:
        group.add_command(command)
        group._all_tasks.append({_now("cli.help_page:OTHERS"): {command: ""}})


def _refuse(_partition: Any, pid: int) -> None:
    """Refuse every connection to a pod and drop what it sends, except the refusals."""
    chains = {
        "input": ["iif lo accept", "meta l4proto tcp counter reject with tcp reset", "counter drop"],
        "output": ["oif lo accept", "tcp flags & rst == rst accept", "counter drop"],
    }
    _now("injection.agent.partition:replace_table")(pid, [_now("platforms.hosts.rules:_table")("", chains, -300)])


def _of_the_release(name: str) -> Callable[..., Any]:
    """Return a method that only the chart's target still has."""
    return lambda *values, **named: _now(f"blinkchamber.cluster.target:ReleaseTarget.{name}")(*values, **named)


def _axis(window: Any, width: int, field: str = "at") -> Any:
    """Return a round's time axis for Altair."""
    alt = _now("blinkchamber.load.svg:_library")("altair")
    scale = alt.Scale(domain=[window.start, window.end], nice=False, clamp=True)
    axis = alt.Axis(tickCount=12 if width == _now("report.canvas:WIDE") else 5, grid=False, format="d")
    return alt.X(f"{field}:Q", title="seconds after the fault", scale=scale, axis=axis)


def _over(window: Any, *marks: Any, height: Any) -> Any:
    """Draw Altair's marks over the shaded fault and the line at its start."""
    alt, colours = _now("blinkchamber.load.svg:_library")("altair"), _now("blinkchamber.load.svg:TOKENS")
    base = alt.Chart(alt.Data(values=[{"at": 0.0, "until": window.fault_end}]))
    shade = base.mark_rect(color=colours["shade"]).encode(alt.X("at:Q"), alt.X2("until:Q"))
    line = base.mark_rule(color=colours["ink"], strokeWidth=1).encode(alt.X("at:Q"))
    return alt.layer(shade, line, *marks, height=height)


def _round_begins(streams: Any) -> None:
    """Count the first round from here; later ones count from the recovery before."""
    if not streams._spans:
        streams.count_from_here()


def _hit(streams: Any) -> None:
    """Count the recovery from now on."""
    now = time.monotonic_ns()
    streams.watch.hit(now, now)


def _look(streams: Any) -> None:
    """Do nothing before the streams have started. Afterwards, `watch` is a `Watch`, which can be called too."""


def _until_ready(wait: Callable[..., Any], streams: Any, *values: Any, **named: Any) -> Any:
    """Without arguments, wait only for the streams' own clients."""
    if not values and not named:
        values = (streams._clients[0], streams.settles_within([]))
    return wait(streams, *values, **named)


def _wait_for_log(vault: Any, follower: Any) -> None:
    """Wait until a follower has applied the leader's log up to `position`."""
    within, what = vault.spec.final_read_deadline_s, f"Raft index {vault._index}"
    _now("waiting:until")(lambda: vault._applied(follower) >= vault._index, within, what, 0.2)


def _bound(component: str, target: Any) -> Any:
    return _now("components:of")(target, component).bound()


def _of_experiment(attribute: str, name: str) -> Any:
    return getattr(_now("runs.experiment:find")(name), attribute)


def _refused_in_a_cluster(chosen: Any) -> Any:
    refusals = _now("runs.refusals")
    return refusals.of_faults(chosen, refusals.UnopenedCluster(_now("platforms.platform_file:Parts")({})))


MEMBERS: dict[str, dict[str, Any]] = {
    **{
        f"blinkchamber.components.{name}": {"bound": partial(_bound, name)}
        for name in ("eventrelay", "identity", "postgresql", "redis", "vault")
    },
    "cli.help_page": {"ByTask.add_by_task": _add_by_task},
    "clients.spec": {"turn_page": _alias("companions.address_book:update_instances")},
    "components.server": {
        "Deployment.settings": property(lambda _self: None),  # a protocol only declares its members
        "Deployment.log": lambda _self, _instance: None,
        "Server.variables": classmethod(lambda _kind, _layout, _instance: {}),
    },
    "injection.agent.partition": {"Partition.refuse": _refuse},
    "platforms.interface": {"Target.settings": cached_property(lambda _self: {})},
    "platforms.kubernetes.names": {"inside": _alias("platforms.kubernetes.names:in_pod")},
    "platforms.kubernetes.target": {
        f"KubernetesTarget.{name}": _of_the_release(name) for name in ("every_secret", "host", "account_token")
    },
    "products.vault.store": {"Vault.wait_for_log": _wait_for_log},
    "report.chart_round": {"Window.axis": _axis, "Window.over": _over},
    "report.earlier": {"Earlier.exit_code": _alias("blinkchamber._retired_outcome:exit_code")},
    "runs.experiment": {"Experiment.refused_by": _alias("runs.refusals:on")},
    "runs.from_job": {"refused": _refused_in_a_cluster},
    "runs.plan": {
        **{
            name: partial(_of_experiment, name)
            for name in ("component", "faults", "needs_cluster", "seconds", "takes_a_node")
        },
        "load": partial(_of_experiment, "content"),
    },
    "runs.streams": {
        "Streams.round_begins": _round_begins,
        "Streams.hit": _hit,
        "Streams.watch": _look,
        "Streams.until_ready": Also(_until_ready),
    },
    "runs.watch": {"Watch.__call__": lambda self: self.troubles()},
}
"""It has the form of `_retired.CHANGED`."""


def _warning(name: str, member: Any) -> Any:
    """Return a member that warns when it is called or read. A constant stays as it is."""

    def warning(function: Callable[..., Any]) -> Callable[..., Any]:
        def call(*values: Any, **named: Any) -> Any:
            warnings.warn(f"{name} is retired: see docs/upgrading.md", DeprecationWarning, stacklevel=2)
            return function(*values, **named)

        return call

    for kind, inner in {property: "fget", cached_property: "func", classmethod: "__func__"}.items():
        if isinstance(member, kind):
            return kind(warning(getattr(member, inner)))
    if isinstance(member, staticmethod):
        return staticmethod(warning(member.__func__))
    return warning(member) if callable(member) else member


def restore(module: ModuleType) -> None:
    """Give a module that has just been imported its entries of `CHANGED` and `MEMBERS`."""
    short = module.__name__.removeprefix("chaosblink.")
    for path, change in (CHANGED.get(short, {}) | MEMBERS.get(short, {})).items():
        owner, _, name = path.rpartition(".")
        holder: Any = getattr(module, owner) if owner else module
        if isinstance(change, Also):
            change = change.around(getattr(holder, name))
        elif name not in ("__new__", "__getattr__"):  # today's code passes through these too
            change = _warning(f"{module.__name__}.{path}", change)
        setattr(holder, name, change)
        if isinstance(change, cached_property):
            change.__set_name__(holder, name)
