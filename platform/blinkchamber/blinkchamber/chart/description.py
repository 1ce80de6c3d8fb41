"""Describes our own platform, local or in a cluster, as a platform file describes any other."""

from __future__ import annotations

from blinkchamber.components import identity, vault
from blinkchamber.components.postgresql import Postgresql
from blinkchamber.components.redis import Redis, sentinels_have_password
from chaosblink.components.tls import CHEAP_CURVE
from chaosblink.instances import Service, Services
from chaosblink.platforms import Target


def services(target: Target) -> Services:
    """Return the edge's entrances with the suite's accounts."""

    def files(**names: str) -> dict[str, str]:
        return {key: str(target.secret_file(name)) for key, name in names.items()}

    ca = {"ca.crt": str(target.ca_file)}
    hand_over = {"hand_over": "SIGUSR1"}  # the start scripts trap it
    account = {**Postgresql.settings, "tables": "chaos_"} | hand_over
    account |= _stated("data_may_stay", "takes_prepared_statements")
    cache = _stated("data_may_stay", "administrator", "may_overwrite", "never_evicts", "keeps_idle_connections")
    raft = {"host": vault.HOST, "mount": "secret", "curve": CHEAP_CURVE} | hand_over
    raft |= _stated("data_may_stay", "may_overwrite")
    raft |= {} if vault.is_hashicorp(target.settings) else {"standby_reads": "yes"}
    role = files(role_id="chaos-role-id", secret_id="chaos-secret-id")
    return {
        "postgresql": Service(*entrance(target, "postgresql"), account, files(**Postgresql.secrets)),
        "vault": Service(*entrance(target, "vault"), raft, ca | role),
        "redis": Service(*entrance(target, "redis-master"), cache | hand_over, files(password="redis-password")),
        "sentinel": Service(files=files(**Redis.secrets) if sentinels_have_password(target.settings) else {}),
        "identity": Service(*entrance(target, "identity"), {"host": identity.HOST}, ca),
    }


def entrance(target: Target, name: str) -> tuple[str, int]:
    """Return all addresses of `endpoint(name)`, separated by commas as in libpq's `host`, and the port.

    Locally each edge instance has its own address, and a client tries the next if one refuses, as with several A
    records; on Kubernetes the edge's Service is one address for all ready instances.
    """
    address, port = target.endpoint(name)
    if target.kind != "local":
        return address, port
    return ",".join(edge.address for edge in target.instances("edge")), port


def _stated(*facts: str) -> dict[str, str]:
    return dict.fromkeys(facts, "yes")
