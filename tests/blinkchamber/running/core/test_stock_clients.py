"""After a planned change, the old leader keeps running and refuses every write of a pool that knows no other server."""

from __future__ import annotations

import threading
import time
from dataclasses import replace
from pathlib import Path

import pytest

from chaosblink import components
from chaosblink.clients import applications, workload
from chaosblink.history import Event, Operation
from chaosblink.judgement.checkers import applications as checker
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.platforms import open_target
from chaosblink.products.postgresql.applications import make_table, psycopg_pool_client
from chaosblink.products.postgresql.route import PostgresqlRoute
from tests.support.running.commands import Cli

BOUND_MS = 12_000


@pytest.mark.long
def test_a_pool_recovers_through_the_entrance_but_not_on_the_old_primary(
    cli: Cli, platform: str, tmp_path: Path
) -> None:
    assert cli("status", "--name", platform, "--within", "60").returncode == 0
    target = open_target(platform)
    told = workload.client_spec(target, "stock-clients", tmp_path, [])
    postgresql = components.for_target(target, "postgresql")
    [primary] = [each for each in postgresql.instances() if postgresql.role(each) == "primary"]
    alone = told.using(replace(PostgresqlRoute.of(told), address=primary.address))
    make_table(told)
    written: list[Operation] = []
    over = threading.Event()
    for name, spec in (("postgresql/entrance", told), ("postgresql/alone", alone)):
        arguments = (name, psycopg_pool_client(spec), written.append, over)
        threading.Thread(target=applications.run_application, args=arguments, daemon=True).start()
    over.wait(2)
    asked = time.monotonic_ns()
    assert cli("switchover", "--name", platform, "postgresql").returncode == 0
    over.wait(BOUND_MS / 1000 + 4)
    over.set()

    def judged(name: str) -> tuple[str, str]:
        mine = [each for each in written if each.path == name]
        bitten = [Event(asked, "fault", {"event": "bitten"})]
        found = checker.check(
            Round("x", 1, tmp_path, {"component": "postgresql"}, [], bitten, applications=mine), BOUND_MS
        )
        return found.verdict, found.why

    assert judged("postgresql/entrance")[0] == "pass"
    verdict, why = judged("postgresql/alone")
    assert verdict == "fail"
    assert "alone did not recover" in why
    assert "ReadOnlySqlTransaction" in why
