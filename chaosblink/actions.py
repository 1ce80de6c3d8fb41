"""Chaos Toolkit actions: break the instances that have a role now, and undo it again."""

from __future__ import annotations

import atexit
import logging
import threading
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from typing import Any

from chaoslib.exceptions import ActivityFailed

from chaosblink.arguments import convert_calls
from chaosblink.faults import FaultError
from chaosblink.faults.switchover import check_successor
from chaosblink.injection.driver import rollback
from chaosblink.injection.injection import TTL_S, inject
from chaosblink.injection.staged import Staging, carry_through
from chaosblink.injection.timed_faults import consumer_mid_batch, redundant_again, successor
from chaosblink.platforms import PlatformError, Target, open_target
from chaosblink.platforms.holding import holding
from chaosblink.waiting import Timeout

logger = logging.getLogger("chaostoolkit")

__all__ = [
    "clock_jump",
    "delay",
    "disk_loss",
    "drain",
    "full_disk",
    "injector_down",
    "isolate",
    "kill",
    "kill_mid_batch",
    "node_isolate",
    "node_kill",
    "node_pause",
    "packet_loss",
    "pause",
    "pod_delete",
    "replace_ca",
    "revert",
    "rolling_restart",
    "scale",
    "slow_disk",
    "staged",
    "stop",
    "switchover",
    "token_revoke",
    "upgrade",
]

_held = ExitStack()
"""Keeps other runs off the platform while a fault lasts, if neither a run nor the experiment's control does."""
_taking = threading.Lock()  # the toolkit carries out background actions in threads
atexit.register(_held.close)


def kill(victim: str, ttl: float = TTL_S, stays_down: bool = False) -> dict[str, Any]:
    """Kill every process of the instance `victim` names (`postgresql/primary`, `redis/master@2`) with SIGKILL at once.

    Returns the effect: id, victims, t0 (time.monotonic_ns() at which the main process was seen gone) and the proof.
    With `stays_down` nothing restarts it until `revert`. After `ttl` seconds it is started again in any case.
    """
    return _inject("kill", victim, ttl, stays_down=stays_down)


def kill_mid_batch(victim: str = "eventrelay/consumer", ttl: float = TTL_S) -> dict[str, Any]:
    """Kill a consumer of events that has begun a batch and not committed it; otherwise like `kill`."""
    try:
        with consumer_mid_batch(open_target()):
            return _inject("kill", victim, ttl)
    except (PlatformError, Timeout) as error:
        raise ActivityFailed(str(error)) from None


def staged(
    victim: str,
    fault: str = "pause",
    stage: str = "promoting",
    then: str = "revert",
    whom: str = "candidate",
    delay_s: float = 0.0,
    ttl: float = TTL_S,
) -> dict[str, Any]:
    """Break the leader `victim` names, and act again `delay_s` after its failover reaches `stage`.

    `fault` is kill, pause or isolate. `stage` is detected, promoting, first-write, rejoining, or elapsed, which counts
    from the fault. `then` is revert, or a second fault for `whom`: the candidate or a follower.
    A cluster has only the stages elapsed and promoting, which there is when another server answers as leader.
    Returns the first fault's effect; fails if the stage is not reached within a minute, in a cluster within `ttl`.
    """
    with _breaking() as target:
        return carry_through(target, Staging(victim, fault, stage, then, whom, delay_s), ttl).report()


def disk_loss(victim: str, ttl: float = TTL_S, stays_down: bool = False) -> dict[str, Any]:
    """Kill the instance `victim` names and let it start with an empty disk; local platforms only.

    Its component has to give it a copy of the data. `revert` brings no data back, since the old disk is gone; with
    `stays_down` the server starts only then.
    """
    return _inject("disk-loss", victim, ttl, stays_down=stays_down)


def stop(victim: str, ttl: float = TTL_S) -> dict[str, Any]:
    """Shut down the instance `victim` names cleanly and keep it down until `revert`, at most `ttl` seconds."""
    return _inject("stop", victim, ttl)


def switchover(victim: str, ttl: float = TTL_S, times: int = 1) -> dict[str, Any]:
    """Make the leader `victim` names (`postgresql/primary`, `redis/master@2`) hand over; it stays up.

    Returns once another instance leads; fails if none does within half a minute. With `times`, repeat this as
    soon as the component is redundant again; the effect is the last one's.
    """
    for number in range(1, times + 1):
        try:
            check_successor(open_target(), victim)
            effect = _inject("switchover", victim, ttl)
            successor(open_target(), victim, effect["victims"][0])
            if number < times:
                rollback(open_target())
                redundant_again(open_target(), victim)
        except (PlatformError, Timeout) as error:
            raise ActivityFailed(str(error)) from None
    return effect


def replace_ca(victim: str = "certificates/any", ttl: float = 600.0) -> dict[str, Any]:
    """Replace the CA and every server's certificate while all servers run; in a cluster that takes six minutes.

    Returns once each server shows its new certificate and the old CA is no longer trusted.
    """
    return _inject("replace-ca", victim, ttl)


def pause(victim: str, ttl: float = TTL_S) -> dict[str, Any]:
    """Freeze every process of the instance `victim` names until `revert`, at most `ttl` seconds."""
    return _inject("pause", victim, ttl)


def isolate(
    victim: str,
    ttl: float = TTL_S,
    inbound: bool = True,
    outbound: bool = True,
    clients: bool = True,
    restart: bool = False,
) -> dict[str, Any]:
    """Cut the instance `victim` names off from all others until `revert`, at most `ttl` seconds.

    With `inbound` or `outbound` false the cut is one-way; with `clients` false the run's own clients still reach it.
    With `restart` it is then killed, so that it starts again without its peers; the effect is the partition's.
    """
    effect = _inject("isolate", victim, ttl, inbound=inbound, outbound=outbound, clients=clients)
    if restart:
        for name in effect["victims"]:
            kill(f"{victim.partition('/')[0]}/={name}", ttl)
    return effect


def delay(victim: str, ttl: float = TTL_S, ms: int = 100) -> dict[str, Any]:
    """Delay every packet that `victim` sends by `ms` (1 to 2000) until `revert`; local platforms only."""
    return _inject("delay", victim, ttl, ms=ms)


def packet_loss(victim: str, ttl: float = TTL_S, percent: int = 10) -> dict[str, Any]:
    """Drop `percent` (1 to 99) of the packets to and from `victim` until `revert`; local platforms only."""
    return _inject("packet-loss", victim, ttl, percent=percent)


def slow_disk(victim: str, ttl: float = TTL_S, ms: int = 100) -> dict[str, Any]:
    """Make every flush of `victim` take `ms` (1 to 5000) longer until `revert`; not on our own chart."""
    return _inject("slow-disk", victim, ttl, ms=ms)


def full_disk(victim: str, ttl: float = TTL_S) -> dict[str, Any]:
    """Fail every write of `victim` to its data files with ENOSPC until `revert`; local platforms only."""
    return _inject("full-disk", victim, ttl)


def clock_jump(victim: str, ttl: float = TTL_S, seconds: int = 300) -> dict[str, Any]:
    """Set the wall clock of a Vault, PostgreSQL or Redis server ahead until `revert`; local platforms only.

    `seconds` is between 5 and a year; a negative number sets the clock back.
    """
    return _inject("clock-jump", victim, ttl, seconds=seconds)


def node_kill(victim: str, ttl: float = TTL_S) -> dict[str, Any]:
    """Kill the whole node under the instance `victim` names, or the `control-plane`, as if its machine lost power.

    It stays down until `revert`, at most `ttl` seconds. Needs the driver on a kind cluster's host; every instance on
    the node is a victim. Refused for the node that hosts the suite.
    """
    return _inject("node-kill", victim, ttl)


def node_pause(victim: str, ttl: float = TTL_S) -> dict[str, Any]:
    """Freeze the whole node under the instance `victim` names until `revert`; otherwise like `node_kill`."""
    return _inject("node-pause", victim, ttl)


def node_isolate(victim: str, ttl: float = TTL_S) -> dict[str, Any]:
    """Cut off the whole node under the instance `victim` names until `revert`; its instances reach each other."""
    return _inject("node-isolate", victim, ttl)


def pod_delete(victim: str, ttl: float = TTL_S, force: bool = False) -> dict[str, Any]:
    """Delete the pod of the instance `victim` names through the cluster's API; with `force` without a grace period.

    Its controller creates another pod.
    """
    return _inject("pod-delete", victim, ttl, force=force)


def rolling_restart(victim: str, ttl: float = TTL_S) -> dict[str, Any]:
    """Have the cluster replace every pod of the workloads of `victim` (`redis/*`), one after the other, and wait."""
    return _inject("rolling-restart", victim, ttl)


def scale(victim: str, ttl: float = TTL_S) -> dict[str, Any]:
    """Add a pod to the Deployment of `victim` (`identity/*`), until `revert` restores the old number.

    Returns once the new pod and all old ones are ready.
    """
    return _inject("scale", victim, ttl)


def injector_down(victim: str, ttl: float = TTL_S) -> dict[str, Any]:
    """Remove the Vault Agent Injector, then delete the identity pod that `victim` names, until `revert`.

    Returns once the API has refused to make another pod, or has made one without its secrets.
    """
    return _inject("injector-down", victim, ttl)


def token_revoke(victim: str, ttl: float = TTL_S) -> dict[str, Any]:
    """Delete and recreate the service account of `victim` (`identity/*`), which makes all tokens of its pods invalid.

    Returns once Vault refuses each token that it accepted before. `revert` replaces every pod that holds such a token.
    """
    return _inject("token-revoke", victim, ttl)


def upgrade(victim: str, values: dict[str, str], ttl: float = 900.0) -> dict[str, Any]:
    """Give the Helm release other `values` (`{redis.replica.replicaCount: "6"}`) until `revert` rolls it back.

    This must replace every pod of `victim` (`redis/*`), or only add to them. Needs the driver on a kind cluster's host.
    """
    return _inject("upgrade", victim, ttl, values=values)


def drain(victim: str, ttl: float = TTL_S) -> dict[str, Any]:
    """Cordon the node of the instance `victim` names and evict the platform's pods there, until `revert`.

    Disruption budgets are respected. `vault/* without pgpool/*, edge/*`: a node of a Vault server that has neither.
    """
    return _inject("drain", victim, ttl)


def revert(victim: str = "") -> list[str]:
    """Undo every fault that is still open on the platform and prove it; one line each. Fails if anything is left.

    With `victim`, undo only faults injected with the same selector.
    """
    try:
        done = rollback(open_target(), victim)
    except (FaultError, PlatformError) as error:
        raise ActivityFailed(str(error)) from None
    if not victim:
        with _taking:
            _held.close()
    for line in done:
        logger.info(line)
    return done


@contextmanager
def _breaking() -> Iterator[Target]:
    """Yield the platform, which stays held until `revert`; errors fail the action."""
    try:
        target = open_target()
        with _taking:
            _held.enter_context(holding(target))
        yield target
    except (FaultError, PlatformError) as error:
        raise ActivityFailed(str(error)) from None


def _inject(fault: str, victim: str, ttl: float, **arguments: Any) -> dict[str, Any]:
    with _breaking() as target:
        effect = inject(target, fault, victim, ttl=float(ttl), **arguments).report()
    logger.info(f"{fault}: {', '.join(effect['victims'])} ({victim}), undone at the latest in {ttl:g} s")
    return effect


convert_calls(globals())
