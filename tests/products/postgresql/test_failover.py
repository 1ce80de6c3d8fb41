"""The parts of PostgreSQL's failover rules that need no database."""

import re

import pytest

from chaosblink.components.rules import NotChecked
from chaosblink.instances import Service
from chaosblink.products.postgresql import apis
from chaosblink.products.postgresql.description import PostgresqlEntry
from chaosblink.products.postgresql.failover import hba
from chaosblink.products.postgresql.failover.standby_names import StandbyNames
from tests.support.servers.provider import serving


@pytest.mark.parametrize(
    ("setting", "needed", "count"),
    [("", 0, 0), ("*", 1, 2), ("DB2, db9", 1, 1), ('any 2 (db2, "a, b")', 2, 2), ("3(db1)", 3, 0)],
)
def test_synchronous_standby_names(setting, needed, count):
    found = StandbyNames.parse(setting)
    assert (found.needed, found.count_matching(["db2", "a, b"])) == (needed, count)


def line(database="replication", user="all", address="127.0.1.0", method="md5"):
    place = {"type": "host", "address": address, "netmask": "255.255.255.0"}
    return {"database": [database], "user_name": [user], "auth_method": method, "error": False} | place


@pytest.mark.parametrize(
    ("lines", "admits"),
    [
        ([line(), line(method="reject")], True),
        ([line(user="+copiers")], True),
        ([line(method="reject"), line()], False),
        ([line(database="all"), line(user="backup"), line(address="127.0.2.0")], False),
    ],
)
def test_the_first_matching_replication_line_decides(lines, admits):
    assert hba.hba_may_admit(lines, "copier", "127.0.1.5") == admits


def test_patronis_login_is_sent_only_when_it_is_asked_for():
    def answer(request, _):
        sent.append(request.headers["authorization"])
        return (200, {"ttl": 30}) if sent[-1] == "Basic YTpi" else (401, "")

    sent, account = [], Service(settings={"patroni_username": "a", "patroni_password": "b"})
    with serving(answer) as port:
        at = apis.Address.parse(f"127.0.0.1:{port}")
        assert apis.fetch_json(account, "patroni", at, "/config") == {"/config": {"ttl": 30}}
        assert sent == [None, "Basic YTpi"]
        with pytest.raises(NotChecked, match="refuses the login"):
            apis.fetch_json(Service(), "patroni", at, "/config")


@pytest.mark.parametrize("written", ["0", "65536", "https://me:secret@db1:8008", "ftp://db1:21"])
def test_a_wrong_address_of_patronis_api_is_refused(written):
    assert not re.fullmatch(PostgresqlEntry.settings["patroni_api"].pattern, written)
