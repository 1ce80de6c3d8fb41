"""Tells the engine's clients how to reach BlinkChamber's stores through the edge."""

from __future__ import annotations

from blinkchamber.components import identity, vault
from blinkchamber.components.postgresql import Postgresql
from blinkchamber.components.redis import Redis, sentinels_have_password
from chaosblink.components.tls import CHEAP_CURVE
from chaosblink.instances import Service, Services
from chaosblink.platforms import Target


def client_services(target: Target) -> Services:

    def files(**names: str) -> dict[str, str]:
        return {key: str(target.secret_file(name)) for key, name in names.items()}

    ca = {"ca.crt": str(target.ca_file)}
    hand_over = {"hand_over": "SIGUSR1"}  # on this signal, a leader's start script steps down
    postgresql = {**Postgresql.settings, "tables": "chaos_"} | hand_over
    postgresql |= _yes_to("data_may_stay", "takes_prepared_statements")
    redis = _yes_to("data_may_stay", "administrator", "may_overwrite", "never_evicts", "keeps_idle_connections")
    vault_settings = {"host": vault.HOST, "mount": "secret", "curve": CHEAP_CURVE}
    if not vault.is_upstream(target.settings):  # its makers' chart has no start script of ours
        vault_settings |= hand_over
    vault_settings |= _yes_to("data_may_stay", "may_overwrite")
    if not vault.is_hashicorp(target.settings):
        vault_settings["standby_reads"] = "yes"  # OpenBao's standbys answer reads themselves
    app_role = files(role_id="chaos-role-id", secret_id="chaos-secret-id")
    return {
        "postgresql": Service(*edge_addresses_and_port(target, "postgresql"), postgresql, files(**Postgresql.secrets)),
        "vault": Service(*edge_addresses_and_port(target, "vault"), vault_settings, ca | app_role),
        "redis": Service(
            *edge_addresses_and_port(target, "redis-master"), redis | hand_over, files(password="redis-password")
        ),
        "sentinel": Service(files=files(**Redis.secrets) if sentinels_have_password(target.settings) else {}),
        "identity": Service(*edge_addresses_and_port(target, "identity"), {"host": identity.HOST}, ca),
    }


def edge_addresses_and_port(target: Target, name: str) -> tuple[str, int]:
    """Return the addresses, joined by commas as in libpq's `host`, and the port. Locally each edge has its
    own address; on Kubernetes one Service stands for all.
    """
    address, port = target.endpoint(name)
    if target.kind != "local":
        return address, port
    return ",".join(edge.address for edge in target.instances("edge")), port


def _yes_to(*facts: str) -> dict[str, str]:
    return dict.fromkeys(facts, "yes")
