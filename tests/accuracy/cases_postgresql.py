"""Clusters under Patroni and repmgr. No case says what should happen: the kill decides."""

from tests.support.servers.postgresql_clusters import HBA, Patroni, Repmgr

ASYNCHRONOUS = {"dynamic": {"synchronous_mode": False}, "entry": {"may_lose": "5s"}}
NOFAILOVER, NOSYNC = {"tags": {"nofailover": True}}, {"tags": {"nosync": True}}
NO_REPLICATION = dict.fromkeys(("db2", "db3"), HBA[:1])
STRICT, QUORUM = {"synchronous_mode_strict": True}, {"synchronous_mode": "quorum"}
PRIORITY_0 = {"db2": {"tags": {"failover_priority": 0}}}
NAMES = "synchronous_standby_names"

CASES = [
    Patroni("TLS with client certificates on another port", sound=True, tls=True, api_port=8443),
    Patroni("etcd on both servers and a third machine", sound=True, etcd=("db1", "db2", "other1")),
    Patroni("failover_priority, which this version ignores", sound=True, local=PRIORITY_0),
    Patroni(
        "a new copy instead of a rewind",
        sound=True,
        dynamic={"postgresql": {"use_pg_rewind": None, "remove_data_directory_on_diverged_timelines": True}},
    ),
    Patroni(
        "use_pg_rewind only in the local file, and etcd with client certificates",
        sound=True,
        etcd_tls=True,
        dynamic={"postgresql": {"use_pg_rewind": None}},
        local={"db1": {"postgresql": {"use_pg_rewind": True}}},
    ),
    Patroni("the only standby lags", **ASYNCHRONOUS, then=lambda it: it.lag("db2", 3)),
    Patroni("etcd only on the two servers", etcd=("db1", "db2")),
    Patroni("nofailover on one standby, nosync on the other", servers=3, local={"db2": NOFAILOVER, "db3": NOSYNC}),
    Patroni("a required watchdog is missing", local={"db2": {"watchdog": {"mode": "required"}}}),
    Patroni("synchronous_standby_names by hand", **ASYNCHRONOUS, settings={NAMES: "*"}),
    Patroni("no use_pg_rewind", dynamic={"postgresql": {"use_pg_rewind": None}}),
    Patroni("paused", then=lambda it: it.patronictl("pause")),
    Patroni(
        "the standby is read-only by default", then=lambda it: it.set("db2", "default_transaction_read_only", "on")
    ),
    Patroni("quorum mode", version=4, sound=True, servers=3, dynamic=QUORUM),
    Patroni(
        "strict, with a standby that has nosync",
        version=4,
        sound=True,
        servers=3,
        dynamic=STRICT,
        local={"db2": NOSYNC},
    ),
    Patroni("failsafe mode and TLS", version=4, sound=True, tls=True, dynamic={"failsafe_mode": True}),
    Patroni(
        "lag within a raised limit",
        version=4,
        sound=True,
        dynamic={"synchronous_mode": False, "maximum_lag_on_failover": 1 << 26},
        entry={"may_lose": "5s"},
        then=lambda it: it.lag("db2", 3),
    ),
    Patroni("failover_priority 0", version=4, local=PRIORITY_0),
    Patroni("strict with two servers", version=4, dynamic=STRICT),
    Patroni(
        "quorum mode with a standby that has nofailover",
        version=4,
        servers=3,
        dynamic=QUORUM,
        local={"db3": NOFAILOVER},
    ),
    Patroni(
        "one of three etcd members is down", version=4, etcd=("db1", "db2", "other1"), then=lambda it: it.kill("other1")
    ),
    Patroni("the standby's Patroni is dead", version=4, then=lambda it: it.kill("db2-manager")),
    Patroni("the standbys admit no replication", version=4, servers=3, hba=NO_REPLICATION),
    Patroni("synchronous_standby_names by hand", version=4, **ASYNCHRONOUS, settings={NAMES: "*"}),
    Patroni(
        "the standby has paused its replay", version=4, then=lambda it: it.sql("db2", "SELECT pg_wal_replay_pause()")
    ),
    Repmgr("quorum commits", sound=True, servers=3, settings={NAMES: 'ANY 1 (db1, DB2, "db3")'}, entry={}),
    Repmgr("priority 0 on the first standby", sound=True, servers=3, local={"db2": {"priority": 0}}),
    Repmgr("a program on the PATH", sound=True, conf={"promote_command": "repmgr standby promote -f {file}"}),
    Repmgr("a cascade", sound=True, servers=3, upstream={"db3": "db2"}),
    Repmgr("a witness in the primary's location", sound=True, witness=True, local={"db2": {"location": "far"}}),
    Repmgr("the standby is in another location", local={"db2": {"location": "far"}}),
    Repmgr("the favourite's failover is manual", servers=3, local={"db2": {"failover": "manual", "priority": 150}}),
    Repmgr("the witness is dead", witness=True, then=lambda it: it.kill("witness9")),
    Repmgr(
        "promote_command names a missing program", conf={"promote_command": "/usr/pgsql-9/bin/repmgr standby promote"}
    ),
    Repmgr(
        "follow_command names a missing file", servers=3, conf={"follow_command": "repmgr standby follow -f {file}.old"}
    ),
    Repmgr(
        "the standby would wait for its own name", servers=3, settings={NAMES: "db2"}, local={"db3": {"priority": 0}}
    ),
    Repmgr("paused", then=lambda it: it.repmgr("db1", "service pause")),
    Repmgr("neither checksums nor wal_log_hints", settings={"wal_log_hints": "off"}),
]
