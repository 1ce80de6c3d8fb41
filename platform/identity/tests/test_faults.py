"""How a node fails and recovers: as ZITADEL does, no better."""

from __future__ import annotations

import os
import signal
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress

import httpx
import psycopg
from standin_login import AUTHORIZE, Login, bearer, complete
from standin_servers import USER_PASSWORD, Node, Platform, until

Clients = list[httpx.Client]


def test_logins_return_at_once_after_the_database_is_back(platform: Platform, clients: Clients) -> None:
    with ThreadPoolExecutor(10) as pool:  # fill both pools
        list(pool.map(lambda n: complete([clients[n % 2]], platform.token, USER_PASSWORD), range(10)))
    platform.postgres.stop()
    statuses = {clients[0].get("/oauth/v2/authorize", params=AUTHORIZE).status_code for _ in range(12)}
    assert statuses == {500}  # as ZITADEL, which finds its instance in the cache
    assert platform.nodes[0].status("/debug/ready") == 412
    assert platform.nodes[0].status("/debug/healthz") == 200
    platform.postgres.start()
    # A dead connection used less than a second ago is detected only when a request fails, as with ZITADEL's pool.
    until(lambda: complete(clients, platform.token, USER_PASSWORD), 1.5, "a whole login succeeds")
    assert platform.nodes[0].status("/debug/ready") == 200


def test_without_the_database_a_valid_token_looks_like_an_invalid_one(platform: Platform, clients: Clients) -> None:
    client, token = clients[0], complete(clients, platform.token, USER_PASSWORD)["access_token"]

    def answers(token: str) -> list[tuple[int, dict]]:
        userinfo = client.get("/oidc/v1/userinfo", headers=bearer(token))
        active = client.post("/oauth/v2/introspect", data={"token": token}, auth=("blinkchamber-api", platform.token))
        return [(each.status_code, each.json()) for each in (userinfo, active)]

    invalid = answers("unknown")
    assert (invalid[0][0], invalid[1]) == (401, (200, {"active": False}))
    platform.postgres.stop()
    try:
        assert answers(token) == invalid
        platform.redis.stop()
        until(lambda: Login(platform.token).identify(client).status_code == 404, 10, "no connection is left")
        for path in ("/oauth/v2/keys", "/.well-known/openid-configuration", "/v2/sessions/1"):
            answer = client.get(path, headers=bearer(platform.token))
            assert (answer.status_code, "unable to set instance" in answer.text) == (404, True), path
    finally:
        platform.redis.start()
        platform.postgres.start()
    until(lambda: complete(clients, platform.token, USER_PASSWORD), 10, "a whole login succeeds")
    assert answers(token)[1][1]["active"]
    assert client.get("/oauth/v2/keys").status_code == 200


def test_a_request_whose_client_left_gives_its_connection_back(platform: Platform, clients: Clients) -> None:
    backends = [
        pid for (pid,) in platform.postgres.rows("SELECT pid FROM pg_stat_activity WHERE pid <> pg_backend_pid()")
    ]
    with frozen(backends), ThreadPoolExecutor(12) as pool:
        impatient = httpx.Timeout(0.3)
        calls = [
            pool.submit(clients[0].get, "/oauth/v2/authorize", params=AUTHORIZE, timeout=impatient) for _ in range(12)
        ]
        assert all(call.exception() is None or isinstance(call.exception(), httpx.TimeoutException) for call in calls)
        # New backends are not frozen: once the abandoned connections are closed, requests succeed.
        until(
            lambda: clients[0].get("/oauth/v2/authorize", params=AUTHORIZE).status_code == 302, 3, "a request succeeds"
        )


def test_a_lost_cache_costs_no_login_and_the_breaker_opens_and_closes(platform: Platform, clients: Clients) -> None:
    platform.redis.stop()
    for _ in range(3):  # at least two lookups each
        complete([clients[0]], platform.token, USER_PASSWORD)
    assert metric(clients[0], "zitadel_cache_breaker_state") in (1, 2)
    assert metric(clients[0], "zitadel_cache_breaker_open") == 1
    platform.redis.start()

    def closed() -> bool:
        complete([clients[0]], platform.token, USER_PASSWORD)
        return metric(clients[0], "zitadel_cache_breaker_state") == 0

    until(closed, 10, "the breaker closes")
    assert metric(clients[0], "zitadel_cache_breaker_open") == 0
    hits = metric(clients[0], 'zitadel_cache_requests_total{result="hit"}')

    def answers() -> bool:
        complete([clients[0]], platform.token, USER_PASSWORD)
        return metric(clients[0], 'zitadel_cache_requests_total{result="hit"}') > hits

    until(answers, 10, "the cache answers again")  # on a busy machine it can miss its 100 ms, which is a miss


def test_logins_of_one_user_at_the_same_moment_all_succeed(platform: Platform, clients: Clients) -> None:
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda n: complete([clients[n % 2]], platform.token, USER_PASSWORD), range(12)))


def test_metrics_carry_the_owners_names(clients: Clients) -> None:
    assert metric(clients[0], "zitadel_users_total") >= 20
    assert metric(clients[0], "zitadel_auth_requests_total") > 0
    assert metric(clients[0], "zitadel_standin_bcrypt_cost") == 4
    shown = clients[0].get("/debug/metrics").text
    assert 'zitadel_http_requests_duration_seconds_bucket{le="0.005",method="POST",route="/oauth/v2/token"' in shown


def test_no_secret_reaches_a_log(platform: Platform) -> None:
    for node in platform.nodes:
        log = node.log.read_text()
        assert "Traceback" not in log
        assert not [secret for secret in platform.secrets if secret in log]


@contextmanager
def frozen(pids: list[int]) -> Iterator[None]:
    """Freeze the processes (SIGSTOP) inside the block."""
    for pid in pids:
        os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        for pid in pids:
            with suppress(ProcessLookupError):
                os.kill(pid, signal.SIGCONT)


def metric(client: httpx.Client, name: str) -> float:
    """The value of one sample."""
    for line in client.get("/debug/metrics").text.splitlines():
        if line.startswith(f"{name} "):
            return float(line.rsplit(" ", 1)[1])
    raise AssertionError(f"no sample {name}")


def test_a_node_starts_while_another_writes(platform: Platform) -> None:
    with psycopg.connect(platform.postgres.dsn) as writing:
        writing.execute("LOCK TABLE eventstore.events2, identity.tokens, identity.grants IN ROW EXCLUSIVE MODE")
        platform.nodes[1].stop()
        platform.nodes[1].start()
        platform.nodes[1].wait_until_ready()


def test_a_restarted_node_is_ready_before_its_rest_api_works(platform: Platform, clients: Clients) -> None:
    node = platform.nodes[1]
    node.stop()
    with psycopg.connect(platform.postgres.dsn) as slow:
        slow.execute("LOCK TABLE identity.signing_keys")
        node.start()
        until(lambda: node.status("/debug/ready") == 412, 30, "its port is open before it can serve")
    until(lambda: node.status("/debug/ready") == 200, 30, "it is ready")
    assert clients[1].post("/v2/sessions").status_code == 503
    node.wait_until_ready()
    assert clients[1].post("/v2/sessions").status_code == 401


def test_a_stopped_node_gives_no_warning(platform: Platform, tmp_path) -> None:
    node = Node("leaving", platform.nodes[0].environment | {"STOP_DELAY_S": "60"}, tmp_path / "log")
    node.start()
    try:
        node.wait_until_ready()
        node.process.terminate()
        node.process.wait(10)
    finally:
        node.stop()
