"""What an agent sees of its cluster and its packet filter, kept in memory."""

from __future__ import annotations

from pathlib import Path
from typing import Any

from chaosblink.platforms import Instance, Target


class Cuts:
    """A partition that only records its calls, because these containers have no network of their own."""

    def __init__(self) -> None:
        self.asked: list[object] = []

    def cut(self, _pid: int, _inbound: bool, _outbound: bool, spared: list[str] | None = None, **_ways: bool) -> None:
        self.asked.append(spared)

    def reached(self, _pid: int, _places: object) -> list[str]:
        return []

    def heal(self, _pid: int) -> None:
        self.asked.append("mend")

    def dropped(self, _pid: int) -> int | None:
        return 1 if self.asked and self.asked[-1] != "mend" else None


class Cluster(Target):
    """A minimal cluster target for faults."""

    kind, name, options = "kubernetes", "agents-test", ""

    def __init__(self, agent: Any, asked: dict[str, dict[str, str]], state: Path) -> None:
        self._agent, self._asked, self.state = agent, asked, state

    def instances(self, component: str | None = None) -> list[Instance]:
        found = [Instance(name, "postgresql", n, "", 0, "worker2") for n, name in enumerate(sorted(self._asked))]
        return [instance for instance in found if component in (None, instance.component)]

    def services(self) -> dict[str, Any]:
        return {}

    def cannot(self, _fault: str) -> str:
        return ""

    def lifetime(self, instance: Instance) -> str:
        return instance.name

    def agent(self, node: str) -> Any:
        assert node == "worker2"
        return self._agent.client()

    def pod_reference(self, instance: Instance) -> dict[str, str]:
        return self._asked[instance.name]
