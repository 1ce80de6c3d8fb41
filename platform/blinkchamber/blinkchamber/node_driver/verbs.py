"""The requests (verbs) that the node driver serves, and the check of which nodes may be victims.

The node driver is a process on a kind cluster's host. The run, which is in a pod, asks it over HTTPS to break whole
nodes or to upgrade the Helm release.

The suite is BlinkChaos itself. `Verbs` is the base class of the agents, the pods that inject all other faults. It
writes each fault to a journal, so that it can be undone.
"""

from __future__ import annotations

from typing import Any

from blinkchamber.chart import chart_names
from blinkchamber.faults.upgrade import UPGRADE
from blinkchamber.node_driver.container_engine import NodeContainer
from blinkchamber.node_driver.faults import UpgradeRelease, release_on
from blinkchamber.node_driver.nodes import CONTROL_PLANE, NodeRecord, Nodes
from chaosblink.faults.effect import FaultError
from chaosblink.injection import journal
from chaosblink.injection.agent.verbs import Body, Verbs, victims_of


class Admission:
    """The nodes that may be victims: those of the named cluster, but never the suite's own."""

    def __init__(self, nodes: Nodes, suite_nodes: frozenset[str]) -> None:
        """`suite_nodes` are the names of the nodes on which the suite runs."""
        self._nodes = nodes
        self._suite_nodes = suite_nodes

    def machine(self, asked: dict[str, Any]) -> NodeRecord:
        """Return the node called `name` (with `uid`, if given), or the one with a `role`; FaultError otherwise."""
        matching = [node for node in self._nodes.engine.nodes() if _matches(node, asked)]
        if len(matching) != 1:
            wanted = asked.get("name") or asked.get("role")
            raise FaultError(
                f"cluster {self._nodes.name} has {len(matching)} nodes {wanted}, but a fault needs exactly one"
            )
        (node,) = matching
        if node.name in self._suite_nodes:
            raise FaultError(f"{node.name} hosts the suite (chaosblink.io/suite=true) and is never a victim")
        if not node.runs:
            raise FaultError(f"{node.name} is already down: there is nothing to break")
        return NodeRecord(name=node.name, uid=node.id, role=node.role, network=node.network, address=node.address)


def _matches(node: NodeContainer, asked: dict[str, Any]) -> bool:
    if "name" not in asked:
        return asked.get("role") == node.role == CONTROL_PLANE
    return bool(node.name == asked["name"] and asked.get("uid", node.id) == node.id)


class HostVerbs(Verbs):
    """The driver's verbs: an agent's verbs for whole nodes, and upgrades of the release."""

    def __init__(self, nodes: Nodes, *others: Any) -> None:
        super().__init__(nodes, *others)
        self._nodes = nodes
        self.handlers["release"] = self.release
        self.handlers[UPGRADE] = lambda body: self._carry_out(UPGRADE, body, victims_of(body))

    def release(self, _: Body) -> Body:
        """Return the release as a victim, with its revision in place of a pid."""
        return {
            "instance": chart_names.RELEASE,
            "pid": release_on(self._nodes).revision(),
            "started": 0.0,
            "processes": {},
        }

    def inject(self, fault: str, body: Body) -> Body:
        """Inject a fault unless another node is already a victim, because no experiment hits more than one."""
        with self._lock:
            active = [journal.load(entry_file) for entry_file in journal.open_faults(self._nodes)]
            victims = [victim for entry in active for victim in entry.victims] + victims_of(body)
            named = {victim.instance for victim in victims}
            if len(named) != 1:
                raise FaultError(
                    f"only one node may be broken at a time, but this would break: {', '.join(sorted(named))}"
                )
            return super().inject(fault, body)

    def residue(self, body: Body) -> list[str]:
        """Return the remains of a fault; for an upgrade, compare the release's values."""
        if body["fault"] != UPGRADE:
            return super().residue(body)
        return UpgradeRelease(self._nodes, **body["arguments"]).residue(victims_of(body))
