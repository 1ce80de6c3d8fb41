"""Clusters from public incidents and the products' manuals, chosen without looking at the rules.

The comment above a case names its source. `owner/repository#number` is an issue or a pull request on GitHub.
"""

from chaosblink.components import https
from tests.accuracy.declared_clusters import Sentinel, Vault
from tests.support.servers.postgresql_clusters import Patroni, Repmgr

_WATCHER = (
    "user watcher on >watches allchannels +multi +slaveof +ping +exec +subscribe +config|rewrite +role +publish +info"
    " +client|setname +client|kill +script|kill"
)
_AS_WATCHER = ["sentinel auth-user mymaster watcher", "sentinel auth-pass mymaster watches"]
_READ_ONLY_PEER = (
    "user peer on >votes -@all +auth +client|getname +client|id +client|setname +command +hello +ping +role"
    " +sentinel|get-master-addr-by-name +sentinel|master +sentinel|myid +sentinel|replicas +sentinel|sentinels"
)

_SENTINEL = [
    # redis/redis#9772 and #13192
    Sentinel(
        "the Sentinels log in to each other with the manual's read-only user",
        settings={"sentinel": [_READ_ONLY_PEER, "sentinel sentinel-user peer", "sentinel sentinel-pass votes"]},
        settles_s=5,
    ),
    # redis/redis#14923, in the review of sentinel.conf
    Sentinel(
        "Sentinel's user is granted REPLICAOF instead of SLAVEOF",
        settings={"redis": [_WATCHER.replace("+slaveof", "+replicaof")], "sentinel": _AS_WATCHER},
    ),
    # redis/redis-doc#1457, "Maxmemory on replicas"
    Sentinel(
        "the data has outgrown a maxmemory that only the replicas have",
        settings={"r2 r3": ["maxmemory 8mb"]},
        then=["r1: SETRANGE large 12000000 x"],
        settles_s=5,
    ),
    # redis/redis#11063
    Sentinel(
        "the Sentinels' default user got a password at run time",
        settings={"sentinel": ["user admin on >manages allchannels +@all"]},
        logins={"sentinel": ("admin", "manages")},
        then=["sentinel: ACL SETUSER default >something", "sentinel: CLIENT KILL USER default"],
        settles_s=5,
    ),
    # redis/redis#2733
    Sentinel(
        "SLAVEOF is renamed to hide it from clients, and the Sentinels do not know",
        settings={"redis": ["rename-command SLAVEOF hidden-slaveof"]},
    ),
    # redis/redis#2068
    Sentinel(
        "SLAVEOF is renamed to hide it from clients, and the Sentinels know",
        sound=True,
        settings={
            "redis": ["rename-command SLAVEOF hidden-slaveof"],
            "sentinel": ["sentinel rename-command mymaster SLAVEOF hidden-slaveof"],
        },
    ),
    # redis.conf of Redis 7.0, at replica-announced
    Sentinel(
        "the preferred replica is not announced to clients",
        sound=True,
        settings={"r3": ["replica-announced no", "replica-priority 10"]},
    ),
    # Redis manual, ACL, the rules for Sentinel and replicas
    Sentinel(
        "the default user is off, and the others have the manual's minimal rights",
        sound=True,
        settings={
            "redis": [
                "user default off",
                "user admin on >manages allkeys allchannels +@all",
                "user copier on >copies +psync +replconf +ping",
                _WATCHER,
                "masteruser copier",
                "masterauth copies",
            ],
            "sentinel": _AS_WATCHER,
        },
        logins={"redis": ("admin", "manages")},
    ),
]

_VAULT = [
    # hashicorp/vault#2083; a file in the folder's place stands in for the missing permission
    Vault(
        "only the leader can create the audit log",
        then=["v2 v3: sh 'touch logs'", "v1: audit enable file file_path=logs/audit.log"],
        settles_s=5,
    ),
    # hashicorp/vault#20336, in the comments
    Vault(
        "a standby was restarted with another node_id",
        then=["v3: kill", r"""v3: sh 'sed -i s/\"v3\"/\"renamed\"/ $folder/v3.json'""", "v3: start"],
        settles_s=15,
    ),
    # hashicorp/vault#30480
    Vault(
        "the leader is in the Raft configuration under an address that the others cannot reach",
        settings={"v1": {"cluster_addr": "https://127.0.0.1:$closed"}},
    ),
    # hashicorp/vault#1083, the maintainer's advice
    Vault(
        "there are two audit devices, so that either may fail",
        sound=True,
        then=["v1: audit enable file file_path=audit.log", "v1: audit enable -path=console file file_path=stdout"],
        settles_s=5,
    ),
]


def _raise_space_alarm(cluster):
    """Raise the alarm that etcd raises at its quota, without writing 2 GB."""
    with https.plain(cluster.host("other1"), 2379) as api:
        member = api.post("/v3/maintenance/status", json={}).json()["header"]["member_id"]
        alarm = {"action": "ACTIVATE", "alarm": "NOSPACE", "memberID": member}
        api.post("/v3/maintenance/alarm", json=alarm).raise_for_status()


_RESTORE = "while test -e ../../stalled; do sleep 1; done; false"
_REWINDER = {"postgresql": {"authentication": {"rewind": {"username": "rewinder"}}}}

_PATRONI = [
    # patroni/patroni#3603
    Patroni(
        "restore_command hangs on a stalled archive",
        version=4,
        dynamic={"postgresql": {"recovery_conf": {"restore_command": _RESTORE}}},
        then=lambda it: it.run("touch stalled"),
    ),
    # patroni/patroni#3685
    Patroni(
        "the rewind user was created without its grants",
        version=4,
        local={"db1": _REWINDER, "db2": _REWINDER},
        then=lambda it: it.sql("db1", "CREATE ROLE rewinder LOGIN"),
    ),
    # autobase-tech/autobase#528 and etcd-io/etcd#13716
    Patroni("etcd has exceeded its space quota", then=_raise_space_alarm),
    # patroni/patroni#3685, the maintainer's advice
    Patroni(
        "a diverged server is cloned again instead of rewound",
        sound=True,
        settings={"wal_log_hints": "off"},
        dynamic={"postgresql": {"use_pg_rewind": False, "remove_data_directory_on_diverged_timelines": True}},
    ),
    # patroni/patroni#784, the synchronous settings in a comment
    Patroni(
        "both standbys must apply each commit, in strict mode",
        sound=True,
        version=4,
        servers=3,
        settings={"synchronous_commit": "remote_apply"},
        dynamic={"synchronous_mode_strict": True, "synchronous_node_count": 2},
    ),
]

_REPMGR = [
    # EnterpriseDB/repmgr#599
    Repmgr("promote_command misspells repmgr", conf={"promote_command": "repgmr standby promote -f {file}"}),
    # repmgr manual, "Handling network splits with repmgrd" and "Using a witness server"
    Repmgr(
        "the witness is in the standby's location instead of the primary's",
        witness=True,
        conf={"location": "dc2"},
        local={"db1": {"location": "dc1"}},
    ),
    # repmgr manual, "Standby disconnection on failover" and "Using a witness server"
    Repmgr(
        "a standby in another location disconnects and asks the witness before it takes over",
        sound=True,
        witness=True,
        conf={"location": "dc1", "standby_disconnect_on_failover": "true", "primary_visibility_consensus": "true"},
        local={"db2": {"location": "dc2"}},
    ),
]

CASES = [*_SENTINEL, *_VAULT, *_PATRONI, *_REPMGR]
