"""OpenBao or Vault as the chart runs it, behind the edge.

The edge is the HAProxy in front of all servers. A bound is the longest outage that the live settings allow.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Any, ClassVar

from blinkchamber.components import edge
from blinkchamber.components.deployed import Deployed, Group, LocalPlan
from chaosblink.components.entry import CA
from chaosblink.components.server import PATIENCE_S, Bound, Library
from chaosblink.components.waits import PROXY, Wait
from chaosblink.instances import Instance, PlatformError, authority
from chaosblink.products.vault import server

if TYPE_CHECKING:
    import hvac

    from chaosblink.platforms import Target
else:
    hvac = Library("hvac")

HOST = server.HOST
TAKEOVER_MS = 1000.0
"""From winning the election to answering writes: the new leader loads keys, mounts and leases (0.2 s on this data)."""


def is_hashicorp(values: dict[str, Any]) -> bool:
    """Return whether a platform with these values runs HashiCorp Vault in place of OpenBao."""
    return bool(values.get("vault", {}).get("product") == "vault")


class Vault(server.Vault, Deployed):
    """Its voters are queried with the role `chaos`."""

    groups = (Group("vault", 30, "vault.server.ha.replicas", "vault.env", ("seal-key",)),)
    certificate = (HOST,)
    rules_off: ClassVar = {"vault-audit": "No role may list the audit devices; the suites read the audit log instead."}
    settings: ClassVar = {"host": HOST}
    secrets: ClassVar = {CA: CA, "role_id": "chaos-role-id", "secret_id": "chaos-secret-id"}

    @classmethod
    def variables(cls, layout: LocalPlan, _instance: Instance) -> dict[str, str]:
        """Tell the start script which product runs."""
        return {"VAULT_PRODUCT": "vault" if is_hashicorp(layout.values) else "openbao"}

    def healthy(self, instance: Instance) -> bool:
        """Whether it is unsealed; that holds during an election too."""
        return self.role(instance) in self.working

    def client(self, instance: Instance | None = None) -> hvac.Client:
        """An hvac client without a token, through the edge or of one server."""
        from chaosblink.components import https  # httpx is slow to import

        address, port = (instance.address, instance.port) if instance else self.target.endpoint(self.name)
        # hvac takes a token from VAULT_TOKEN or ~/.vault-token and a certificate from VAULT_CLIENT_CERT for None
        client = hvac.Client(
            f"https://{authority(address, port)}",
            token="",
            cert=(),
            verify=str(self.target.ca_file),
            timeout=PATIENCE_S,
        )
        client.session.trust_env = False
        client.session.headers["Host"] = HOST
        client.session.mount("https://", https.Named(HOST))
        return client

    def version(self) -> str:
        """With the product's name, unless another chart has installed it."""
        values = self.target.settings
        if not self.instances() or not values.get("vault", {}).get("enabled", True):
            return super().version()
        return f"{'HashiCorp Vault' if is_hashicorp(values) else 'OpenBao'} {super().version()}"

    def bound(self) -> Bound:
        """Add up detection (one to two heartbeat timeouts, at random), two elections (likewise), takeover and the edge.

        It needs the servers' logs. Source of the random range: hashicorp/raft, `randomTimeout`.
        """
        heartbeat, election = (_raft_timeout(self.target, name) for name in ("HeartbeatTimeout", "ElectionTimeout"))
        return Bound(
            2 * heartbeat + 2 * 2 * election + TAKEOVER_MS,
            "2 x heartbeat timeout + 2 elections x 2 x election timeout + takeover",
            {"heartbeat_ms": heartbeat, "election_ms": election, "takeover_ms": TAKEOVER_MS},
        ).plus("edge check", edge_ms=edge.follow_ms(self.target))

    def waits(self) -> list[Wait]:
        """Read Raft's timeout from the logs, because the role `chaos` may not read the configuration."""
        follow_ms = edge.follow_ms(self.target)
        says = f"The new leader loads its data, and the edge takes up to {follow_ms / 1000:g} s to notice it"
        follows = Wait(PROXY, 0, TAKEOVER_MS + follow_ms, says, proxy="the edge")
        raft = server.raft_wait(_raft_timeout(self.target, "HeartbeatTimeout"))
        return [raft] if follow_ms == edge.NEVER_MS else [raft, follows]


def _raft_timeout(target: Target, name: str) -> float:
    """Return the slowest live setting in ms, from what each server logged (in ns) when it last set up Raft.

    Heartbeat and election timeout are twice the leader lease (raft's DefaultConfig, all scaled by one multiplier), but
    a server starts with three times that and returns to it by itself after two heartbeat timeouts, or as soon as it is
    candidate or leader (OpenBao, physical/raft/raft.go, `initialTimeoutMultiplier`); it logs only the first.
    """
    timeouts_ms = []
    for instance in target.instances("vault"):
        logged = re.findall(rf"creating Raft:.*?{name}:(\d+).*?LeaderLeaseTimeout:(\d+)", target.log(instance))
        if not logged:
            raise PlatformError(f"{instance.name} has not logged its Raft {name}: the outage bound is unknown")
        timeout, lease = (int(number) for number in logged[-1])
        timeouts_ms.append((timeout / 3 if timeout == 6 * lease else timeout) / 1e6)
    return max(timeouts_ms)
