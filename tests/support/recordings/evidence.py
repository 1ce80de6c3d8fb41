"""A failover that loses writes, with the servers' settings."""

from dataclasses import replace

from chaosblink.history import FinalRead, Operation
from tests.support.synthetic_history import MS, SECOND, T0, a_round, role

OLD, NEW = "postgresql-0", "postgresql-1"
CLOCK = {"wall": "2030-01-01T13:00:00+01:00", "monotonic_ns": T0}
SETTINGS = {"postgresql": {"replication": "asynchronous", "synchronous_standby_names": "empty"}}
ORDERS = "http-orders/write"


def says(server, what, start, end):
    answers = [role(1000 * second + 5, server, what) for second in range(start, end)]
    return [replace(each, data=each.data | {"down": not what}) for each in answers]


BEFORE = [*says(OLD, "primary", -2, 0), *says(OLD, "", 0, 20), *says(NEW, "standby", -2, 5)]
FAILOVER = [*BEFORE, *says(NEW, "primary", 5, 40), *says(OLD, "standby", 25, 40)]


def write(second, server="", path="postgresql/persistent"):
    end = T0 + int(second * SECOND)
    return Operation(path, "insert", f"{path}@{second}", end - MS, end - MS, end, "ok", server=server)


def losing(writes, events, **settings):
    stores = {op.path.partition("/")[0] for op in writes}
    reads = [FinalRead(store, NEW, "primary", 9, []) for store in stores]
    return a_round(writes, events, reads, **CLOCK, **settings)
