"""Both kinds of test. `./run.sh pytest` starts the servers and runs them."""

import os
import uuid

import pytest


def test_a_primary_that_is_cut_off_loses_nothing(chaos):
    """Fails with Patroni's defaults, and passes with `synchronous_mode` in patroni.yaml."""
    result = chaos.run("postgresql-primary-isolate")
    assert result.lost_writes == []
    assert result.leaders.after != result.leaders.before


def test_an_order_is_taken_while_the_old_primary_is_dead(chaos):
    order = uuid.uuid4()
    with connect() as shop:
        shop.execute("CREATE TABLE IF NOT EXISTS orders (id uuid PRIMARY KEY)")
    with chaos.during("postgresql-primary-kill") as fault:
        fault.wait_until_served()
        with connect() as shop:
            shop.execute("INSERT INTO orders VALUES (%s)", [order])
    with connect() as shop:
        assert (order,) in shop.execute("SELECT id FROM orders").fetchall()


def connect():
    psycopg = pytest.importorskip("psycopg")
    password = os.environ["PATRONI_PASSWORD"]
    return psycopg.connect(host="127.0.0.1", port=15432, user="postgres", password=password, connect_timeout=10)
