"""OpenBao or Vault as the chart runs it, behind the edge."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Any, ClassVar

from blinkchamber.components import edge
from blinkchamber.components.deployed import Deployed, InstanceGroup, LocalPlan
from chaosblink.components.entry import CA_CERT_KEY
from chaosblink.components.server import REPLY_TIMEOUT_S, Bound, Library
from chaosblink.components.waits import PROXY_STAGE, FailoverWait
from chaosblink.instances import Instance, PlatformError, authority
from chaosblink.products.vault import server

if TYPE_CHECKING:
    import hvac

    from chaosblink.platforms import Target
else:
    hvac = Library("hvac")  # imported at its first use

HOST = server.HOST
TAKEOVER_MS = 1000.0
"""From winning the election to answering writes: the new leader loads keys, mounts and leases (0.2 s on this
data).
"""


def is_upstream(values: dict[str, Any]) -> bool:
    """Return whether Vault and ZITADEL come from their makers' charts."""
    return bool(values.get("upstream", {}).get("enabled"))


def is_hashicorp(values: dict[str, Any]) -> bool:
    return bool(values.get("vault", {}).get("product") == "vault")


class Vault(server.Vault, Deployed):
    groups = (
        InstanceGroup(
            "vault", first_octet=30, replicas_key="vault.server.ha.replicas", env_key="vault.env", secrets=("seal-key",)
        ),
    )
    certificate = (HOST,)
    settings: ClassVar = {"host": HOST}
    secrets: ClassVar = {CA_CERT_KEY: CA_CERT_KEY, "role_id": "chaos-role-id", "secret_id": "chaos-secret-id"}

    @property
    def rules_off(self) -> dict[str, str]:  # type: ignore[override]
        off = {"vault-audit": "No role may list the audit devices; the suites read the audit log instead."}
        by_hook = {"vault-auto-unseal": "A hook in its pods unseals it, as each kill shows."}
        return off | by_hook if is_upstream(self.target.settings) else off

    @classmethod
    def variables(cls, layout: LocalPlan, _instance: Instance) -> dict[str, str]:
        return {"VAULT_PRODUCT": "vault" if is_hashicorp(layout.values) else "openbao"}

    def healthy(self, instance: Instance) -> bool:
        return self.role(instance) in self.working

    def client(self, instance: Instance | None = None) -> hvac.Client:
        from chaosblink.components import https  # httpx is slow to import

        address, port = (instance.address, instance.port) if instance else self.target.endpoint(self.name)
        # The token and the certificate are empty, not None: for None, hvac would take the user's own from the
        # environment or from ~/.vault-token.
        client = hvac.Client(
            f"https://{authority(address, port)}",
            token="",
            cert=(),
            verify=str(self.target.ca_file),
            timeout=REPLY_TIMEOUT_S,
        )
        client.session.trust_env = False
        client.session.headers["Host"] = HOST
        # This checks the certificate for HOST, not for the address.
        client.session.mount("https://", https.FixedHostnameAdapter(HOST))
        return client

    def version(self) -> str:
        values = self.target.settings
        if not self.instances() or not (is_hashicorp(values) or values.get("vault", {}).get("enabled", True)):
            return super().version()
        return f"{'HashiCorp Vault' if is_hashicorp(values) else 'OpenBao'} {super().version()}"

    def bound(self) -> Bound:
        """Add up detection (one to two heartbeat timeouts, at random), two elections (likewise), takeover and the edge.

        It needs the servers' logs. Source of the random range: hashicorp/raft, `randomTimeout`.
        """
        heartbeat = _raft_timeout(self.target, "HeartbeatTimeout")
        election = _raft_timeout(self.target, "ElectionTimeout")
        return Bound(
            2 * heartbeat + 2 * 2 * election + TAKEOVER_MS,
            "2 x heartbeat timeout + 2 elections x 2 x election timeout + takeover",
            {"heartbeat_ms": heartbeat, "election_ms": election, "takeover_ms": TAKEOVER_MS},
        ).plus("edge check", edge_ms=edge.ms_until_routed_to(self.target))

    def waits(self) -> list[FailoverWait]:
        """Return the steps of a failover for the report, from the logs: `chaos` may not read the settings."""
        follow_ms = edge.ms_until_routed_to(self.target)
        explanation = f"The new leader loads its data, and the edge takes up to {follow_ms / 1000:g} s to notice it"
        edge_wait = FailoverWait(PROXY_STAGE, 0, TAKEOVER_MS + follow_ms, explanation, proxy="the edge")
        raft_wait = server.raft_wait(_raft_timeout(self.target, "HeartbeatTimeout"))
        edge_has_checks = follow_ms != edge.NEVER_MS
        return [raft_wait, edge_wait] if edge_has_checks else [raft_wait]


def _raft_timeout(target: Target, name: str) -> float:
    """Return a Raft timeout in ms: the longest that any server has logged when it last set up Raft.

    Heartbeat and election timeout are normally twice the leader lease (raft's DefaultConfig). A server starts with
    three times those timeouts, and logs only these. It returns to the normal ones after two heartbeat timeouts, or
    when it becomes candidate or leader (OpenBao, physical/raft/raft.go, `initialTimeoutMultiplier`).
    """
    timeouts_ms = []
    for instance in target.instances("vault"):
        logged = re.findall(rf"creating Raft:.*?{name}:(\d+).*?LeaderLeaseTimeout:(\d+)", target.log(instance))
        if not logged:
            raise PlatformError(f"{instance.name} has not logged its Raft {name}: the outage bound is unknown")
        timeout_ns, lease_ns = (int(number) for number in logged[-1])
        is_tripled = timeout_ns == 3 * 2 * lease_ns
        timeouts_ms.append((timeout_ns / 3 if is_tripled else timeout_ns) / 1e6)
    return max(timeouts_ms)
