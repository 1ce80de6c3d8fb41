"""Real clusters under Patroni and repmgr are READY, until they get a setting or state that no rule judges."""

import json
import random
import signal
import tempfile
from contextlib import contextmanager
from pathlib import Path

import pytest

from tests.support.rule_checks import Rules
from tests.support.servers.postgresql_clusters import Patroni, Repmgr

pytestmark = pytest.mark.long
RULE = "postgresql-understood"


@contextmanager
def ready(case):
    with tempfile.TemporaryDirectory() as folder, case.running(Path(folder), random.Random(1)) as cluster:
        rules = Rules(cluster.folder, cluster.content)
        for name in ("postgresql-candidate", RULE):
            rules.until(name, "pass")
        said = rules.command(0)[0]
        assert " READY " in said
        assert "Not examined" not in said
        yield cluster, rules


def named(rules):
    return [each.partition(" (")[0] for each in rules.until(RULE, "not checked").not_understood]


def test_repmgr():
    with ready(Repmgr("three servers", servers=3, conf={"include_dir": "..", "log_level": "INFO"})) as (cluster, rules):
        (more := cluster.folder / "more.conf").write_text("failover=manual\n")
        with rules.until_fixed("postgresql-manager", "failover is manual on db2"):
            more.write_text("promote_command='/bin/sh -c promote'\nfailovr=a-secret\ninclude 'gone'\n")
        assert {"promote_command on db2, db3", "failovr on db2, db3", "include on db2, db3"} == {*named(rules)}
        assert "a-secret" not in rules.command(2)[0]
        more.unlink()
        cluster.sql("db3", "SELECT pg_wal_replay_pause()")
        assert named(rules) == ["paused_replay on db3"]
        cluster.sql("db3", "SELECT pg_wal_replay_resume()")
        cluster.sql("db1", "TRUNCATE repmgr.voting_term")
        with rules.until_fixed("postgresql-quorum", "voting_term is empty"):
            cluster.repmgr("db1", "primary register --force")


@pytest.mark.parametrize("version", [3, 4])
def test_patroni(version):
    with ready(Patroni("two servers", version=version)) as (cluster, rules):
        file = cluster.folder / "db2/patroni.yml"
        usual = json.loads(file.read_text())
        file.write_text(json.dumps(usual | {"postgresql": usual["postgresql"] | {"pre_promote": "fence a-secret"}}))
        cluster.signal("db2-manager", signal.SIGHUP)
        assert named(rules) == ["pre_promote on db2"]
        assert "a-secret" not in rules.command(2)[0]
        rules.content["rules_off"] = {f"{RULE}/pre_promote": "We have tried it."}
        assert " READY " in rules.command(0)[0]
        cluster.patronictl("switchover --force --candidate db2 --scheduled 2099-01-01T00:00+00:00")
        assert named(rules) == ["scheduled_switchover"]
        cluster.patronictl("flush shop switchover")
        rules.until(RULE, "pass")
        cluster.patronictl("edit-config --force --set ttl=3600")
        assert named(rules) == ["ttl"]
