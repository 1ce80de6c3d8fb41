"""A stock client's acknowledged write is looked for like any other."""

import json
from dataclasses import replace

import pytest

from chaosblink.history import FinalRead, Operation, append_records
from chaosblink.judgement.checkers import durability
from chaosblink.recording import round_folder
from chaosblink.recording.files import STOCK_READS, STOCK_WRITES

SERVERS = {"db-0": "primary", "db-1": "standby"}
READ_AT = 100
OWN = Operation("postgresql/persistent", "write", "own-1", 1, 1, 2, "ok")


def stock(name, outcome="ok", end=50):
    return Operation("postgresql/psycopg_pool", "write", name, end - 1, end - 1, end, outcome)


def reads(*ids):
    return [FinalRead("postgresql", server, role, READ_AT, list(ids)) for server, role in SERVERS.items()]


def judged(folder, writes, stock_reads):
    (folder / "round.json").write_text(json.dumps({"component": "postgresql", "paths": {OWN.path: {}}}))
    append_records(folder / "history.jsonl", [OWN])
    append_records(folder / "final_reads.jsonl", reads(OWN.id))
    append_records(folder / STOCK_WRITES, writes)
    append_records(folder / STOCK_READS, stock_reads)
    return durability.check(round_folder.load(folder), 0, "under-fault", {"postgresql": 2})


def test_a_lost_write_of_a_stock_client_breaks_the_promise(tmp_path):
    found = judged(tmp_path, [stock("stock-a"), stock("stock-b")], reads("stock-a"))
    assert (found.verdict, found.measured) == ("fail", 1)
    assert "db-0 (primary): 1 lost (written through the service)" in found.why


def test_retries_other_rounds_and_writes_after_the_read_are_not_judged(tmp_path):
    writes = [stock("stock-a"), stock("stock-failed", "fail"), stock("stock-later", end=READ_AT + 1)]
    found = judged(tmp_path, writes, reads("stock-a", "stock-a", "stock-failed", "stock-of-the-round-before"))
    assert (found.verdict, found.why) == ("pass", "2 acknowledged writes found on each of 2 servers")


@pytest.mark.parametrize("stock_reads", [[], reads("stock-a")[:1], [replace(one, complete=False) for one in reads()]])
def test_a_missing_read_proves_nothing(tmp_path, stock_reads):
    found = judged(tmp_path, [stock("stock-a")], stock_reads)
    assert found.verdict == "unknown"
    assert "the stock clients' writes were not read" in found.why


def test_writes_without_an_id_keep_the_verdict_and_are_named(tmp_path):
    found = judged(tmp_path, [stock("postgresql/psycopg_pool-1")], [])
    assert found.verdict == "pass"
    assert found.why.endswith("the writes of postgresql/psycopg_pool were not looked for (1 in all)")
