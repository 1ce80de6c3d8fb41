"""The identity server fulfils ZITADEL's contract on a running platform: through the edge, on every node, in events."""

from __future__ import annotations

from collections.abc import Iterator

import psycopg
import pytest
from psycopg.rows import dict_row

from blinkchamber.clients.credentials import read_client_secret_from_vault
from blinkchamber.conformance.exposure import does_not_apply
from chaosblink import components
from chaosblink.platforms import Target
from chaosblink.waiting import until
from suites.identity.contract_logins import *  # noqa: F403
from suites.identity.contract_machines import *  # noqa: F403
from suites.identity.contract_parties import Issuer, Login, Person
from suites.identity.contract_refusals import *  # noqa: F403

# One worker runs them all, because ZITADEL's SDK takes several seconds to import. It loads while their logins
# must still wait for the lane `events`.
pytestmark = [
    pytest.mark.usefixtures("stand_in"),
    pytest.mark.lane("storage"),
    pytest.mark.unaffected_by("redis", "sentinel", "storage"),
]
OWNERS_METRICS = (
    "zitadel_auth_requests_total",
    "zitadel_auth_failures_total",
    "zitadel_users_total",
    "zitadel_http_requests_duration_seconds_bucket",
    "zitadel_grpc_requests_duration_seconds_bucket",
)
BREAKER_CLOSES_WITHIN_S = 75.0
EVENTS = """
SELECT event_type, aggregate_type, aggregate_id, "sequence", "position", in_tx_order,
       "position" = extract(epoch FROM created_at) AS one_clock, instance_id, "owner", creator, revision
FROM eventstore.events2 WHERE aggregate_id = ANY(%(ids)s) ORDER BY "position", in_tx_order
"""


def test_a_login_uses_the_client_id_from_vault(issuer: Issuer, person: Person, shared_platform: Target) -> None:
    """Logins use the client id that is stored in Vault."""
    client_id = shared_platform.settings["zitadel"].get("generatedIds") and read_client_secret_from_vault(
        shared_platform
    ).get("client_id")
    if not client_id:
        does_not_apply("this platform was set up with fixed client ids")
    tokens = Login(issuer).ready(person).fetch()
    assert issuer.introspect(tokens["access_token"])["client_id"] == client_id


def test_every_node_is_reached_through_the_edge(issuer: Issuer, shared_platform: Target) -> None:
    """The edge sends requests to every identity node."""
    nodes = {instance.name for instance in shared_platform.instances("identity")}
    seen = {issuer.http.get("/oauth/v2/keys").headers["x-served-by"] for _ in range(10 * len(nodes))}
    assert seen == nodes


def test_every_node_publishes_the_same_keys_and_description(shared_platform: Target) -> None:
    """All identity nodes publish the same signing keys and OIDC configuration."""
    identity = components.for_target(shared_platform, "identity")
    for path in ("/oauth/v2/keys", "/.well-known/openid-configuration"):
        answers = []
        for instance in identity.instances():
            with identity.client(instance) as client:
                answers.append(client.get(path).raise_for_status().json())
        assert len(answers) >= 2
        assert all(each == answers[0] for each in answers)


def test_metrics_carry_the_owners_names(issuer: Issuer, person: Person, shared_platform: Target) -> None:
    """The identity nodes provide the documented metrics."""
    for _ in range(4):  # enough for each node to answer both kinds of calls, whichever the edge chooses
        login = Login(issuer)
        login.authorize()
        login.identify(person.login_name)
        with pytest.raises(Exception, match="400"):
            login.prove("wrong")
    shown = "".join(_metrics(shared_platform))
    missing = [name for name in OWNERS_METRICS if f"\n{name}" not in shown]
    assert not missing


def test_every_node_uses_its_cache(issuer: Issuer, person: Person, shared_platform: Target) -> None:
    """Every identity node uses its Redis cache.

    After a short outage of Redis, a node avoids it for a minute, and then until a login tries it again.
    """

    def breakers_closed() -> bool:
        Login(issuer).identify(person.login_name)
        return all("\nzitadel_cache_breaker_open 0.0" in page for page in _metrics(shared_platform))

    until(breakers_closed, BREAKER_CLOSES_WITHIN_S, "every node's cache breaker is closed", every=1)


def _metrics(target: Target) -> Iterator[str]:
    identity = components.for_target(target, "identity")
    for instance in identity.instances():
        with identity.client(instance) as client:
            yield client.get("/debug/metrics").raise_for_status().text


def test_a_login_is_told_event_by_event_with_zitadels_names(
    issuer: Issuer, person: Person, shared_platform: Target
) -> None:
    """A login is recorded as ZITADEL's events, in the right order."""
    login = Login(issuer).ready(person)
    login.fetch()
    rows = _events(shared_platform, [login.session_id, login.request_id, person.user_id])
    assert [row["event_type"] for row in rows] == [
        "user.human.added",
        "auth_request.added",
        "session.added",
        "session.user.checked",
        "session.token.set",
        "user.human.password.check.succeeded",
        "session.password.checked",
        "session.token.set",
        "auth_request.session.linked",
        "auth_request.code.added",
        "auth_request.code.exchanged",
    ]
    assert all(row["one_clock"] and row["revision"] == 1 and row["instance_id"] and row["owner"] for row in rows)
    assert len({(row["position"], row["in_tx_order"]) for row in rows}) == len(rows)
    for aggregate in {row["aggregate_id"] for row in rows}:
        sequences = [row["sequence"] for row in rows if row["aggregate_id"] == aggregate]
        assert sequences == list(range(1, len(sequences) + 1))


def _events(target: Target, ids: list[str]) -> list[dict]:
    host, port = target.endpoint("postgresql")
    password = target.secret("zitadel-password")
    with psycopg.connect(
        host=host,
        port=port,
        user="zitadel",
        dbname="zitadel",
        password=password,
        connect_timeout=5,
        row_factory=dict_row,
    ) as connection:
        return connection.execute(EVENTS, {"ids": ids}).fetchall()
