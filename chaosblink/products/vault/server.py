"""Vault: OpenBao or Vault servers on Raft; one leader, every other a standby that votes."""

from __future__ import annotations

import json
import re
from typing import TYPE_CHECKING, Any, ClassVar
from urllib.parse import urlsplit

from blinkchamber.components import edge
from chaosblink.components.advice import Advice
from chaosblink.components.deployment import Deployment, LocalPlan
from chaosblink.components.server import (
    PATIENCE_S,
    Answer,
    Ask,
    Bound,
    Group,
    Http,
    Known,
    Library,
    Page,
    Position,
    Redundancy,
    Server,
)
from chaosblink.components.signs import Signs
from chaosblink.history import DETECTED, FIRST_WRITE, PROMOTING, REJOINING
from chaosblink.instances import Instance, PlatformError, authority
from chaosblink.products.vault.advice import ADVICE
from chaosblink.products.vault.entry import VaultEntry
from chaosblink.products.vault.signs import SIGNS

if TYPE_CHECKING:
    import httpx
    import hvac

    from chaosblink.components import https
else:
    httpx, hvac, https = Library("httpx"), Library("hvac"), Library("chaosblink.components.https")

HOST = "vault.blinkchamber.test"


def is_hashicorp(values: dict[str, Any]) -> bool:
    """Return whether a platform with these values runs HashiCorp Vault in place of OpenBao."""
    return bool(values.get("vault", {}).get("product") == "vault")


class Vault(Server):
    """Querying the leader needs no token; querying the voters needs the role `chaos`."""

    name = "vault"
    title = "Vault"
    port = 8200
    entry = VaultEntry
    groups = (Group("vault", 30, "vault.server.ha.replicas", "vault.env", ("seal-key",)),)
    question = Http("/v1/sys/leader", HOST)
    leading = "leader"
    working = ("leader", "standby")
    intervals: ClassVar = {"persistent": 50, "fresh": 100}  # a write is one Raft entry, flushed by two servers
    stages: ClassVar = {
        DETECTED: ("heartbeat timeout reached",),
        PROMOTING: ("entering leader state",),
        FIRST_WRITE: ("enabling active operation", "post-unseal setup complete"),
        REJOINING: (r"pipelining replication: .*Voter {old} ",),
    }
    certificate = (HOST,)
    takes_clock_jumps = True

    def __init__(self, target: Deployment) -> None:
        super().__init__(target)
        self._token = ""

    @classmethod
    def signs(cls) -> Signs:
        return SIGNS

    @classmethod
    def advice(cls) -> Advice:
        return ADVICE

    @classmethod
    def variables(cls, layout: LocalPlan, _instance: Instance) -> dict[str, str]:
        """Which product runs."""
        return {"VAULT_PRODUCT": "vault" if is_hashicorp(layout.values) else "openbao"}

    @classmethod
    def asks(cls, known: Known) -> Http:
        """Under the name in its certificates; in plain text if its service has no CA."""
        service = known.services.get(cls.name)
        return Http(cls.question.path, service.value("host") * bool(service.ca_file)) if service else cls.question

    @classmethod
    def read(cls, reply: Page, _instance: Instance, known: Known) -> Answer:
        """leader, standby or sealed, and the leader that it follows."""
        if reply.status == 503:
            return Answer("sealed")
        told = json.loads(reply.body)
        leader = urlsplit(told.get("leader_address") or "").hostname or ""
        sees = known.name_of(cls.name, leader) if leader else ""
        if told.get("is_self"):
            return Answer("leader", {cls.name: sees})
        return Answer("standby", {cls.name: sees}, attached=bool(leader))

    @classmethod
    def position(cls, ask: Ask, known: Known) -> Position | None:
        """Return the applied index of Raft. With any other storage there is none, because the servers keep no copy."""
        index = json.loads(ask(cls.asks(known)).body).get("raft_applied_index")
        return None if index is None else Position(int(index))

    def redundant(self) -> Redundancy:
        """One leader, every server unsealed, and every server a voter Raft's autopilot calls healthy."""
        roles = self.roles()
        if why := self.amiss(roles):
            return Redundancy(False, why)
        leader = next(instance for instance in self.instances() if roles[instance.name] == self.leading)
        try:
            return _voters(self._autopilot(leader), list(roles))
        except (hvac.exceptions.VaultError, OSError) as error:  # requests' errors are OSErrors
            self._token = ""
            return Redundancy(False, f"{leader.name} did not report its voters: {type(error).__name__}")

    def client(self, instance: Instance | None = None) -> hvac.Client:
        """An hvac client without a token, through the edge or of one server."""
        address, port = (instance.address, instance.port) if instance else self._target.endpoint(self.name)
        # hvac takes a token from VAULT_TOKEN or ~/.vault-token and a certificate from VAULT_CLIENT_CERT for None
        opened = hvac.Client(
            f"https://{authority(address, port)}",
            token="",
            cert=(),
            verify=str(self._target.ca_file),
            timeout=PATIENCE_S,
        )
        opened.session.trust_env = False
        opened.session.headers["Host"] = HOST
        opened.session.mount("https://", https.Named(HOST))
        return opened

    def version(self) -> str:
        """With the product's name, unless another chart has installed it."""
        values = self._target.settings
        if not self.instances() or not values.get("vault", {}).get("enabled", True):
            return super().version()
        return f"{'HashiCorp Vault' if is_hashicorp(values) else 'OpenBao'} {super().version()}"

    def version_of(self, instance: Instance) -> str:
        """Return the version from its health endpoint, which reports it in any state."""
        try:
            with https.client(self._target, instance.address, instance.port, host=HOST) as asked:
                return str(asked.get("/v1/sys/health").json().get("version", ""))
        except (httpx.HTTPError, ValueError):
            return ""

    def bound(self) -> Bound:
        """Add up detection (one to two heartbeat timeouts, at random), two elections (randomised likewise), takeover,
        and the edge's check. Source of the random range: hashicorp/raft, `randomTimeout`."""
        heartbeat, election = (_raft_timeout(self._target, name) for name in ("HeartbeatTimeout", "ElectionTimeout"))
        follows = edge.follow_ms(self._target)
        return Bound(
            2 * heartbeat + 2 * 2 * election + TAKEOVER_MS + follows,
            "2 x heartbeat timeout + 2 elections x 2 x election timeout + takeover + edge check",
            {"heartbeat_ms": heartbeat, "election_ms": election, "takeover_ms": TAKEOVER_MS, "edge_ms": follows},
        )

    def _autopilot(self, leader: Instance) -> dict[str, Any]:
        asked = self.client(leader)
        if not self._token:
            login = asked.auth.approle.login(
                role_id=self._target.secret("chaos-role-id"), secret_id=self._target.secret("chaos-secret-id")
            )
            self._token = login["auth"]["client_token"]
        asked.token = self._token
        answer = asked.read("sys/storage/raft/autopilot/state")
        return answer["data"] if answer else {}


def _voters(state: dict[str, Any], expected: list[str]) -> Redundancy:
    voters = set(state.get("voters") or [])
    servers = state.get("servers") or {}
    ill = sorted(name for name, server in servers.items() if not server.get("healthy"))
    missing = sorted(set(expected) - voters)
    if missing or ill or not state.get("healthy"):
        return Redundancy(False, f"not voting: {missing or 'none'}; unhealthy according to autopilot: {ill or 'none'}")
    return Redundancy(True, f"{len(voters)} voters, leader {state.get('leader')}")


TAKEOVER_MS = 1000.0
"""From winning the election to answering writes: the new leader loads keys, mounts and leases (0.2 s on this data)."""


def _raft_timeout(target: Deployment, name: str) -> float:
    """Return the slowest live setting in ms, from what each server logged (in ns) when it last set up Raft.

    Heartbeat and election timeout are twice the leader lease (raft's DefaultConfig, all scaled by one multiplier), but
    a server starts with three times that and returns to it by itself after two heartbeat timeouts, or as soon as it is
    candidate or leader (OpenBao, physical/raft/raft.go, `initialTimeoutMultiplier`); it logs only the first.
    """
    found = []
    for instance in target.instances("vault"):
        logged = re.findall(rf"creating Raft:.*?{name}:(\d+).*?LeaderLeaseTimeout:(\d+)", target.log(instance))
        if not logged:
            raise PlatformError(f"{instance.name} has not logged its Raft {name}: the outage bound is unknown")
        timeout, lease = (int(number) for number in logged[-1])
        found.append((timeout / 3 if timeout == 6 * lease else timeout) / 1e6)
    return max(found)
