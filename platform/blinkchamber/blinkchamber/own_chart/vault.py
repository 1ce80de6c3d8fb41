"""Initialises and unseals the Vault or OpenBao of a user's chart, and gives the suite's clients an engine and a token.

A Vault is open when it has a leader and every server is unsealed. Pods start one by one, so the installation calls
`advance` repeatedly until then. Keys and tokens travel only in requests' bodies and headers, and are kept in Secrets.

`part` is Vault's entry in the platform file, the YAML that describes the servers to test. A `Member` is one of its
pods. `Answered` is an HTTP error from Vault, and `seal` is a server's answer to sys/seal-status.
"""

from __future__ import annotations

import shlex
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, suppress
from pathlib import Path
from typing import Any

import httpx
import tenacity

from blinkchamber.own_chart import pods, stored_secrets
from blinkchamber.own_chart.pods import PodClient
from chaosblink.components.entry import CA_CERT_KEY
from chaosblink.instances import PlatformError, authority
from chaosblink.platforms.file.place_keys import AFTER_START, AFTER_START_INPUT
from chaosblink.platforms.file.platform_file import Part
from chaosblink.platforms.kubernetes import file_objects
from chaosblink.platforms.kubernetes.api import Api, Json
from chaosblink.platforms.kubernetes.execution import output_of
from chaosblink.platforms.kubernetes.listing import Member
from chaosblink.products.vault.api import ADMIN_TOKEN, seal_type
from chaosblink.products.vault.check import Answered, require_success
from chaosblink.waiting import Timeout, until, wait_or_fail

ENGINE_AND_POLICY_NAME = "chaosblink"
"""The name of the engine and of the policy."""
ACCOUNT_SECRET, ROOT_TOKEN_SECRET, UNSEAL_KEYS_SECRET = (
    "chaosblink-vault",
    "chaosblink-vault-root",
    "chaosblink-vault-unseal",
)
"""The Secrets with the clients' account, with an administrator's `token`, and with the unseal `keys`, one per line.

They are separate, because a run may read the first and the last.
"""
TOKEN_KEYS = ("token", ADMIN_TOKEN)
"""The keys of ACCOUNT with the clients' token."""
JOINS_WITHIN_S = 120.0
"""Seconds in which a server must join the leader."""
STEP_TIMEOUT_S = 60.0
"""Seconds for a leader to appear or to become ready, and for new servers to become voters."""
TOKEN_TTL = "168h"
POLICY = """
path "MOUNT/data/chaos/*" { capabilities = ["create"] }
path "MOUNT/metadata/chaos/*" { capabilities = ["list", "delete"] }
path "sys/storage/raft/configuration" { capabilities = ["read"] }
path "sys/storage/raft/autopilot/*" { capabilities = ["read"] }
path "sys/config/state/sanitized" { capabilities = ["read"] }
path "sys/ha-status" { capabilities = ["read"] }
path "sys/audit" { capabilities = ["read", "sudo"] }
path "auth/token/revoke-self" { capabilities = ["update"] }
"""
"""The clients write below chaos/, and the conformance rules read the rest."""


def _is_transient(error: BaseException) -> bool:
    """Return whether a change of the leader explains an error. On a busy machine, a new Vault has some."""
    is_unavailable = isinstance(error, Answered) and not 400 <= error.status < 500
    return is_unavailable or isinstance(error, OSError | httpx.HTTPError)


class VaultSetUp:
    """The servers of an entry. Only those in a cluster of our own are initialised and unsealed."""

    def __init__(self, api: Api, part: Part, progress: Callable[[str], None], own_cluster: bool) -> None:
        self._api = api
        self.part = part
        self._progress = progress
        self._own_cluster = own_cluster
        self.waits_for = "no server runs"
        """Why it is not open; empty once it has a leader and every server is unsealed."""
        self._leader: Member | None = None
        self._unsaved: dict[str, dict[str, str]] = {}  # the Secrets that are still to be stored, by name
        self._unjoined_since: dict[str, float] = {}  # by server
        self._open_containers: list[Any] = []
        """The states of the containers when Vault was last open. While they stay the same, nothing is to be done."""

    def advance(self) -> None:
        """Take the steps that are possible now; PlatformError only if waiting cannot help."""
        servers = file_objects.selected_members(self._api, self.part)
        containers = [(each.instance, (each.container or {}).get("state")) for each in servers]
        if not servers or containers == self._open_containers:
            return
        self._save()
        seals = self._read_seals(servers)
        is_new = len(seals) == len(servers) and not any(seal["initialized"] for seal in seals.values())
        problems = []
        for server in servers:
            if (seal := seals.get(server.instance.name)) is None:
                problems.append(f"{server.instance.name} does not answer")
            elif seal["sealed"]:
                problems.append(f"{server.instance.name} is {'sealed' if seal['initialized'] else 'not initialised'}")
                try:
                    self._open(server, seal, is_first=is_new and server is servers[0])
                except (OSError, httpx.HTTPError, Answered) as error:
                    problems[-1] += f" ({error})"
        self.waits_for = ", ".join(problems) or ("" if self._leader else "no server leads")
        if not self.waits_for:
            self._unjoined_since.clear()
        self._open_containers = [] if self.waits_for else containers

    def _read_seals(self, servers: list[Member]) -> dict[str, Json]:
        """Return the seal status of each server that answers, by its name, and note which one leads."""
        seals = {}
        self._leader = None
        for server in servers:
            with suppress(OSError, httpx.HTTPError, Answered), self._connect(server) as client:
                seals[server.instance.name] = _call_vault(client, "GET", "sys/seal-status")
                if not seals[server.instance.name]["sealed"] and _is_leader(client):
                    self._leader = server
        return seals

    def _open(self, server: Member, seal: Json, is_first: bool) -> None:
        """Initialise, join or unseal a sealed server."""
        if not self._own_cluster:
            return
        with self._connect(server) as client:
            if is_first and not self._secret(ROOT_TOKEN_SECRET, "token"):
                self._initialise(client, seal)
                self._progress(
                    f"initialised Vault; its keys are in the Secrets {ROOT_TOKEN_SECRET} and {UNSEAL_KEYS_SECRET}"
                )
            elif not seal["initialized"]:
                may_unseal = self._leader and self._join(server, client, self._leader, seal)
                if not may_unseal:
                    return
            if seal_type(seal) == "shamir":  # any other seal opens by itself
                for key in self._secret(UNSEAL_KEYS_SECRET, "keys").split():
                    _call_vault(client, "PUT", "sys/unseal", {"key": key})

    def _initialise(self, client: PodClient, seal: Json) -> None:
        kind = "secret" if seal_type(seal) == "shamir" else "recovery"
        answer = _call_vault(client, "PUT", "sys/init", {f"{kind}_shares": 1, f"{kind}_threshold": 1})
        self._unsaved = {ROOT_TOKEN_SECRET: {"token": answer["root_token"]}}
        if kind == "secret":
            self._unsaved[UNSEAL_KEYS_SECRET] = {"keys": "\n".join(answer["keys_base64"])}
        self._save()

    def _save(self) -> None:
        """Store the keys. They stay in memory until the API has them, because Vault tells them only once."""
        for name, values in self._unsaved.items():
            stored_secrets.store(self._api, self.part.namespace, name, values)
        self._unsaved = {}

    def _join(self, server: Member, client: PodClient, leader: Member, seal: Json) -> bool:
        """Join a server to the leader, unless its configuration does that. Return whether it may be unsealed now."""
        name = server.instance.name
        since = self._unjoined_since.setdefault(name, time.monotonic())
        is_raft = seal.get("storage_type") == "raft"
        joins_by_itself = not is_raft or any("retry_join" in text for text in pods.mounted_texts(self._api, server))
        if time.monotonic() - since > JOINS_WITHIN_S:
            look_at = "its retry_join" if is_raft and joins_by_itself else "its storage"
            raise PlatformError(f"{name} has not joined Vault within {JOINS_WITHIN_S:g} s; check its log and {look_at}")
        if joins_by_itself:
            return is_raft  # with a Shamir seal, some versions finish joining only once they have got the key
        with self._connect(leader) as at_leader:
            address = f"{at_leader.scheme}://{authority(leader.instance.address, leader.instance.port)}"
            trust = {"leader_ca_cert": at_leader.ca, "leader_tls_servername": at_leader.host} if at_leader.ca else {}
        _call_vault(client, "POST", "sys/storage/raft/join", {"leader_api_addr": address, **trust})
        self._progress(f"joined {name} to Vault, because it has no retry_join")
        return True

    def wait_until_open(self, within: float) -> None:
        """Advance until it is open; PlatformError says what it lacks."""
        failures: list[PlatformError] = []

        def is_decided() -> bool:
            self._open_containers = []  # the leader may have changed
            try:
                self.advance()
            except PlatformError as error:
                failures[:] = [error]
                return type(error) is PlatformError  # its subclasses are the API's errors, which may go away
            failures.clear()
            return not self.waits_for

        with suppress(Timeout):
            until(is_decided, within, "Vault is open", every=1.0)
        if failures:
            raise failures[0]
        if self.waits_for:
            step = "see its pods' logs" if self._own_cluster else "initialise and unseal it yourself"
            raise PlatformError(f"Vault is not open: {self.waits_for}; {step}")

    @contextmanager
    def variables(self) -> Iterator[dict[str, str]]:
        """Yield the variables with which Vault's own command reaches the leader as its administrator."""
        with self._at_leader() as client, tempfile.TemporaryDirectory() as folder:
            variables = {"ADDR": str(client.http.base_url).rstrip("/"), "TOKEN": self.administrator()}
            if client.ca:
                Path(folder, CA_CERT_KEY).write_text(client.ca, encoding="ascii")
                variables |= {"CACERT": str(Path(folder, CA_CERT_KEY)), "TLS_SERVER_NAME": client.host}
            yield {f"{product}_{name}": value for product in ("VAULT", "BAO") for name, value in variables.items()}

    @tenacity.retry(
        retry=tenacity.retry_if_exception(_is_transient),
        stop=tenacity.stop_after_attempt(4),
        wait=tenacity.wait_fixed(2),
        reraise=True,
    )
    def account(self) -> Json:
        """Create the engine, the policy and a token; return the entry's keys for them."""
        mount = self.part.written.get("mount", ENGINE_AND_POLICY_NAME)
        token = self.administrator()
        with self._at_leader() as client:
            if f"{mount}/" not in _call_vault(client, "GET", "sys/mounts", token=token)["data"]:
                _call_vault(client, "POST", f"sys/mounts/{mount}", {"type": "kv", "options": {"version": "2"}}, token)
            _call_vault(
                client,
                "PUT",
                f"sys/policies/acl/{ENGINE_AND_POLICY_NAME}",
                {"policy": POLICY.replace("MOUNT", mount)},
                token,
            )
            if earlier := self._secret(ACCOUNT_SECRET, "token"):
                _revoke(client, earlier)  # now, because `disallow` finds only the token that is in the Secret
            wanted = {"policies": [ENGINE_AND_POLICY_NAME], "ttl": TOKEN_TTL, "display_name": ENGINE_AND_POLICY_NAME}
            client_token = _call_vault(client, "POST", "auth/token/create-orphan", wanted, token)["auth"][
                "client_token"
            ]
            values = {
                "token": client_token,
                **({CA_CERT_KEY: client.ca} if client.ca else {}),
                **stored_secrets.issuer_record(self.part),
            }
            if _call_vault(client, "GET", "sys/seal-status").get("storage_type") == "raft":
                values[ADMIN_TOKEN] = client_token  # its policy also allows reading Raft's state
                self._until_all_vote(client, client_token)
        stored_secrets.store(self._api, self.part.namespace, ACCOUNT_SECRET, values)
        self._progress(f"Vault has the engine {mount}, and the Secret {ACCOUNT_SECRET} has a token for it")
        return {"secret": ACCOUNT_SECRET, "mount": mount, **({"host": client.host} if client.ca else {})}

    def revoke(self, token: str) -> None:
        """Revoke the clients' token. That needs no administrator."""
        with self._at_leader() as client:
            _revoke(client, token)

    def _until_all_vote(self, client: PodClient, token: str) -> None:
        """Give autopilot the time to promote new servers. If it does not, conformance says so."""

        def all_vote() -> bool:
            state = _call_vault(client, "GET", "sys/storage/raft/autopilot/state", token=token)["data"]
            return bool(state["healthy"]) and len(state["voters"]) >= len(self._open_containers)

        with suppress(Timeout):
            until(all_vote, STEP_TIMEOUT_S if self._own_cluster else 0, "every server votes", every=1.0)

    def after_start(self) -> Json:
        """Return the entry's keys that unseal a restarted server; none if there is no Secret with unseal keys."""
        if not self._secret(UNSEAL_KEYS_SECRET, "keys"):
            return {}
        with self._at_leader() as client:
            assert self._leader
            container = (self._leader.namespace, self._leader.instance.name, self._leader.container_name)
        program = output_of(self._api, container, ["sh", "-c", "command -v bao || command -v vault"]).strip()
        # The script runs in the restarted pod and reads the keys from its input. The engine fills in {address}, which
        # is in no certificate, so the certificate cannot be verified.
        skip_verify = " -tls-skip-verify" if client.ca else ""
        write = f"{program} write -address={client.scheme}://{{address}}{skip_verify}"
        script = f'while read -r key; do printf %s "$key" | {write} sys/unseal key=- || exit; done'
        self._progress("Vault has a Shamir seal, so the suite unseals each server that restarts")
        return {
            AFTER_START: shlex.join(["sh", "-c", script]),
            "keys": {AFTER_START_INPUT: f"{UNSEAL_KEYS_SECRET}/keys"},
        }

    @contextmanager
    def _at_leader(self) -> Iterator[PodClient]:
        self.wait_until_open(STEP_TIMEOUT_S if self._own_cluster else 0)
        assert self._leader
        with self._connect(self._leader) as client:
            # A new leader refuses requests until it has loaded its engines.
            wait_or_fail(
                lambda: client.http.get("/v1/sys/health").status_code == 200,
                STEP_TIMEOUT_S,
                "Vault's leader works",
                0.5,
            )
            yield client

    def _connect(self, server: Member) -> AbstractContextManager[PodClient]:
        host = self.part.written.get("host") or f"{self.part.service_name}.{self.part.namespace}.svc"
        return pods.client_of(self._api, self.part, server, host)

    def administrator(self) -> str:
        """Return the administrator's token; PlatformError if there is none."""
        if token := self._secret(ROOT_TOKEN_SECRET, "token"):
            return token
        raise PlatformError(
            f"the suite has not initialised this Vault, so it needs a `token` in a Secret in {self.part.namespace}: "
            f"an administrator's in {ROOT_TOKEN_SECRET}, or one for the clients in {ACCOUNT_SECRET}"
        )

    def _secret(self, name: str, key: str) -> str:
        return stored_secrets.read(self._api, self.part.namespace, name).get(key, "")


def _revoke(client: PodClient, token: str) -> None:
    try:
        _call_vault(client, "POST", "auth/token/revoke-self", token=token)
    except Answered as refusal:
        if refusal.status != httpx.codes.FORBIDDEN:  # that is the answer to a token that is invalid already
            raise


def _is_leader(client: PodClient) -> bool:
    """Return whether an unsealed server takes writes. One whose storage has no HA always does."""
    answer = _call_vault(client, "GET", "sys/leader")
    return bool(answer.get("is_self") or not answer.get("ha_enabled"))


def _call_vault(client: PodClient, method: str, path: str, body: Json | None = None, token: str = "") -> Json:
    headers = {"x-vault-token": token} if token else {}
    answer = require_success(client.http.request(method, f"/v1/{path}", json=body, headers=headers))
    return dict(answer.json()) if answer.content else {}
