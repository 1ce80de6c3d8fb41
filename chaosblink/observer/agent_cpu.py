"""Samples the CPU and memory use of pods by asking our agent on each node of the cluster."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from chaosblink.history import Event
from chaosblink.instances import PlatformError
from chaosblink.observer.spec import AgentCpu
from chaosblink.platforms.kubernetes.agent_client import Agent, Credentials

WITHIN_S = 1.0


class AgentSampler:
    """Each instance's CPU since the last sample, in percent of one core, and its processes' resident bytes.

    A pod that was replaced since the start is no longer sampled: its CPU is missing, not guessed.
    """

    def __init__(self, spec: AgentCpu) -> None:
        credentials = Credentials(Path(spec.tls), Path(spec.token_file))
        self._spec = spec
        self._agents = {node: Agent(node, address, credentials) for node, address in spec.addresses.items()}
        self._before: dict[str, tuple[int, float]] = {}

    def sample(self) -> list[Event]:
        """Return a `cpu` event per instance, except on its first sample (the baseline) or if its agent is silent."""
        with ThreadPoolExecutor(len(self._agents) or 1) as pool:
            return [event for events in pool.map(self._of_node, self._agents) for event in events]

    def _of_node(self, node: str) -> list[Event]:
        if not (pods := self._spec.pods.get(node)):
            return []
        try:
            reply = self._agents[node].ask("cpu", {"pods": pods}, WITHIN_S)
        except PlatformError:
            return []
        events, now = [], reply.earliest(reply.replied)
        for name, (cpu_s, resident) in reply.result.items():
            then, cpu_s_then = self._before.get(name, (0, 0.0))
            self._before[name] = (now, cpu_s)
            if then:
                # Counters reset after a kill, so a negative difference counts as zero.
                percent = round(max(0.0, cpu_s - cpu_s_then) / ((now - then) / 1e9) * 100, 1)
                data = {"instance": name, "percent": percent, "rss": resident}
                events.append(Event(now, "cpu", data | {"component": self._spec.components.get(name, "")}))
        return events
