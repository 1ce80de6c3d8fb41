"""The experiments for a described platform: each kind of fault on each kind of server, as Chaos Toolkit content.

Our own experiments know how long our failovers take. These hold a fault until another server leads, even if that
takes longer than the file's bound.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from chaosblink import components
from chaosblink.faults.kill import BACK_OFF_S
from chaosblink.platforms.platform_file import Part, Parts, seconds
from chaosblink.probes import FAILOVER_S, LONGEST_FAILOVER_S
from chaosblink.runs import experiment, storm_plan
from chaosblink.runs.experiment import CONTROL, DEFAULT, STORM, Experiment

BOTH_LEAD_S = 5
"""Seconds for which a fault outlasts the failover, so that two leaders would both acknowledge writes."""
HELD_S = 10
"""How long a fault lasts that causes no failover."""
ALONE_S = 30
"""How long a server that restarted in a partition stays in it: start scripts look for their peers for a while."""
SPARE_S, LONGEST_TTL_S = 60, 3600
"""What a fault's time to live adds to its steps, and the longest one that agents accept."""
ONCE, RETURNS, UNTOUCHED = "leader-goes-once", "leader-returns", "leader-untouched"
HELD, HEALS = "held-then-undone", "heals-itself"


@dataclass(frozen=True, slots=True)
class Recipe:
    """One kind of experiment. `{victim}` in `event` stands for a server, and `{servers}` for their kind."""

    event: str
    tags: tuple[str, ...]
    action: str
    arguments: dict[str, Any] = field(default_factory=dict)


def _staged(event: str, fault: str, then: str = "revert", whom: str = "candidate") -> Recipe:
    tags = ("staged", "ended-at-a-stage" if then == "revert" else "second-at-a-stage", HELD)
    return Recipe(event, tags, "staged", {"fault": fault, "stage": "promoting", "then": then, "whom": whom})


KILL = Recipe("{victim} is killed", (HELD,), "kill", {"stays_down": True})
FREEZE = Recipe("{victim} is frozen", (HELD,), "pause")
ISOLATE = Recipe("{victim} is cut off from all but the clients", (HELD,), "isolate", {"clients": False})
RESTART = Recipe("{victim} restarts in place", (HELD, "restarted"), "kill")
RESTART_ALONE = replace(
    ISOLATE,
    event="{victim} restarts while it is cut off from all but the clients",
    arguments=ISOLATE.arguments | {"restart": True},
)
OF_PODS = {
    "pod-delete": Recipe("the pod of {victim} is deleted", (HEALS,), "pod_delete"),
    "pod-force": Recipe("the pod of {victim} is deleted by force", (HEALS,), "pod_delete", {"force": True}),
    "drain": Recipe("the node of {victim} is drained", (HELD, "every-store"), "drain"),
}
OF_ANY = {"kill": KILL, "freeze": FREEZE, "isolate": ISOLATE, **OF_PODS}
OF_LEADERS = OF_ANY | {
    "restart": RESTART,
    "restart-isolated": RESTART_ALONE,
    "stalled-disk": Recipe("each flush of {victim} takes 5 s", (HELD,), "slow_disk", {"ms": 5000}),
    "one-way": Recipe("{victim} can send but not receive", (HELD,), "isolate", {"outbound": False}),
}
OF_STORES = {
    "switchover": Recipe("{victim} hands over", (ONCE, HEALS), "switchover"),
    "leader-thaws": _staged("{victim} is frozen, and thaws when another server leads", "pause"),
    "partition-heals": _staged("{victim} is cut off until another server leads", "isolate"),
    "new-leader-dies": _staged("{victim} and then its successor are killed", "kill", "kill"),
    "follower-dies": _staged("{victim} and then a follower are killed", "kill", "kill", "follower"),
}
ROLLING = Recipe("each {servers} pod is replaced", ("every-pod-replaced", HEALS), "rolling_restart")


def of(part: Part) -> Iterator[Experiment]:
    """Yield every experiment for one entry of a platform file. Only the kill of a leader or of identity is default."""
    kind = components.KNOWN[part.kind]
    if kind.leading:
        leader, victim = f"{kind.name}/{kind.leading}", f"the {kind.title} {kind.leading}"
        for name, recipe in OF_LEADERS.items():
            change = RETURNS if recipe.action in ("pause", "isolate", "slow_disk") else ONCE
            tags = (change, DEFAULT) if recipe is KILL else (change,)
            yield _made(part, f"{kind.leading}-{name}", recipe, leader, victim, *tags)
        yield from (_made(part, name, recipe, leader, victim) for name, recipe in OF_STORES.items())
    role = kind.working[-1] if kind.leading else "any"
    prefix, selector = f"{role}-" if kind.leading else "", f"{kind.name}/{role}"
    victim = f"{'an' if kind.title[0] in 'aeiouAEIOU' else 'a'} {kind.title}"
    if kind.leading or kind.name == "identity":
        victim += f" {role}" if kind.leading else " node"
    for name, recipe in OF_ANY.items():
        if kind.name == "identity" and recipe is KILL:
            yield _made(part, "node-kill", replace(KILL, arguments={}), selector, victim, DEFAULT)
        else:
            untouched = () if recipe is OF_PODS["drain"] else (UNTOUCHED,)
            yield _made(part, prefix + name, recipe, selector, victim, *untouched)
    yield _made(part, "rolling-restart", ROLLING, f"{kind.name}/*", "")


def storm(parts: Parts, length_s: int) -> Experiment | None:
    """Return a storm through all described stores; None if there is none."""
    if not (hit := [parts[name] for name in storm_plan.victims_among(parts)]):
        return None
    within = max(seconds(part.redundant_within) for part in hit) + BACK_OFF_S
    step = _step("action", "inject the waves", STORM, "storm", seconds=length_s, recovers_within=within)
    tags = [*(part.kind for part in hit), "storm"]
    made = _experiment("storm", "random faults hit the stores", tags, [step], hit[0], int(length_s * 10 + within))
    return replace(made, rounds=1)


def _made(part: Part, name: str, recipe: Recipe, selector: str, victim: str, *more: str) -> Experiment:
    back, redundant = seconds(part.back_within), seconds(part.redundant_within)
    tags = [part.kind, *recipe.tags, *more]
    event = recipe.event.format(victim=victim, servers=components.KNOWN[part.kind].title)
    ttl = _time_to_live(recipe, back) if HELD in tags and recipe.action != "drain" else LONGEST_TTL_S
    method = [_step("action", event, "chaosblink.actions", recipe.action, victim=selector, ttl=ttl, **recipe.arguments)]
    if HELD in tags:
        method += _held(part, recipe, tags)
        method.append(_step("action", "end the fault", "chaosblink.actions", "revert"))
    within = redundant if HELD in tags else redundant + back
    method.append(_probe("every server is back", "becomes_redundant", component=part.kind, within=within + 5))
    return _experiment(f"{part.kind}-{name}", event, tags, method, part, int(min(ttl, 900) + within))


def _time_to_live(recipe: Recipe, back_s: int) -> float:
    """Return a time that outlasts the failover and, after a kill, the kubelet's back-off."""
    failover = FAILOVER_S if recipe.action == "staged" else LONGEST_FAILOVER_S  # a stage is awaited for all this time
    kills = "kill" in (recipe.action, recipe.arguments.get("fault")) or recipe is RESTART_ALONE
    return min(max(back_s, failover) + SPARE_S + (BACK_OFF_S if kills else 0), LONGEST_TTL_S)


def _held(part: Part, recipe: Recipe, tags: list[str]) -> Iterator[dict[str, Any]]:
    """Yield the steps that keep a fault up."""
    restarted = _probe("every killed server has been restarted", "runs_again")
    within = seconds(part.back_within)
    failover = _probe("another server leads, or no failover comes", "fails_over", component=part.kind, within=within)
    if recipe.action == "staged" or (recipe.action == "kill" and not recipe.arguments):
        yield restarted
    elif recipe is RESTART_ALONE:
        yield failover
        yield restarted | {"pauses": {"after": ALONE_S}}
    elif RETURNS in tags:
        yield failover | {"pauses": {"after": BOTH_LEAD_S}}
    elif ONCE in tags:
        yield failover
    else:
        yield restarted | {"pauses": {"before": HELD_S}}


def _experiment(name: str, event: str, tags: list[str], method: list[Any], part: Part, longest_s: int) -> Experiment:
    title = event[0].upper() + event[1:]
    content = {
        "title": title,
        "description": title,
        "tags": tags,
        "extensions": [{"name": "chaosblink", "round_takes_s": longest_s, "event": event}],
        "runtime": {"hypothesis": {"strategy": "before-method-only"}},  # the last probe waits for longer
        "controls": [{"name": "chaosblink", "provider": CONTROL}],
        "method": method,
    }
    return replace(experiment.parsed(Path(name), content), called=name, back_within_s=seconds(part.back_within))


def _probe(name: str, function: str, **arguments: Any) -> dict[str, Any]:
    return _step("probe", name, "chaosblink.probes", function, **arguments)


def _step(kind: str, name: str, module: str, function: str, **arguments: Any) -> dict[str, Any]:
    provider = {"type": "python", "module": module, "func": function, "arguments": arguments}
    return {"type": kind, "name": name, "provider": provider}
