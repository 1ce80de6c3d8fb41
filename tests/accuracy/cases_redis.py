"""Sets of Redis servers under Sentinel. No case says what should happen: the kill decides."""

from tests.accuracy.declared_clusters import Sentinel

RIGHTS = "&* +multi +slaveof +ping +exec +subscribe +config|rewrite +role +publish +info +client|setname +client|kill"
USERS = {
    "redis": [
        "user default off\nuser admin on >example ~* &* +@all\nuser copier on >copies +psync +replconf +ping",
        f"user watcher on >watches {RIGHTS}\nmasteruser copier\nmasterauth copies",
    ],
    "sentinel": ["sentinel auth-user mymaster watcher", "sentinel auth-pass mymaster watches"],
}
HARDENED = {"settings": USERS, "logins": {"redis": ("admin", "example")}}
PASSWORD = {"redis": ["requirepass example", "masterauth example"], "sentinel": ["sentinel auth-pass mymaster example"]}
LOGIN = {"redis": ("default", "example")}
ALONE, MAY_LOSE = {"redis": ["min-replicas-to-write 0"]}, {"redis": {"may_lose": "5s"}}
GHOSTS = [f"sentinel known-sentinel mymaster 127.0.0.{n} $closed {str(n) * 40}" for n in (1, 2, 3)]

CASES = [
    Sentinel("mutual TLS, and users with few rights", sound=True, tls=True, **HARDENED),
    Sentinel("a pair that may lose writes", sound=True, servers=2, settings=ALONE, entries=MAY_LOSE),
    Sentinel("priority 0 on one replica", sound=True, settings={"r2": ["replica-priority 0"]}),
    Sentinel(
        "a favourite that is not announced", sound=True, settings={"r3": ["replica-priority 1", "replica-announced no"]}
    ),
    Sentinel("a chain of replicas", sound=True, settings={"r3": ["replicaof 127.0.0.1 $r2"]}),
    Sentinel("five Sentinels with a quorum of 4", sound=True, sentinels=5, quorum=4),
    Sentinel(
        "REPLICAOF and FLUSHALL are disabled",
        sound=True,
        settings={"redis": ['rename-command REPLICAOF ""', 'rename-command FLUSHALL ""']},
    ),
    Sentinel("one Sentinel is gone for good", sound=True, settings={"sentinel": GHOSTS[:1]}),
    Sentinel("priority 0 on every replica", settings={"redis": ["replica-priority 0"]}),
    Sentinel("the replicas announce a closed port", settings={"redis": ["replica-announce-port $closed"]}),
    Sentinel(
        "one replica has priority 0, and the other is out of reach",
        settings={"r2": ["replica-priority 0"], "r3": ["replica-announce-port $closed"]},
    ),
    Sentinel("the spare replica is out of reach", settings={"r3": ["replica-announce-port $closed"]}),
    Sentinel("CONFIG is disabled", settings={"redis": ['rename-command CONFIG ""']}),
    Sentinel("SLAVEOF is disabled on the master", settings={"r1": ['rename-command SLAVEOF ""']}),
    Sentinel("the Sentinels may not kill clients", **HARDENED, then=["redis: ACL SETUSER watcher -client|kill"]),
    Sentinel("only the master allows PSYNC", **HARDENED, then=["r2 r3: ACL SETUSER copier -psync"]),
    Sentinel("the master has no masterauth", logins=LOGIN, settings=PASSWORD | {"r1": ['masterauth ""']}),
    Sentinel(
        "masterauth was not saved",
        logins=LOGIN,
        settings=PASSWORD | {"r1": ['masterauth ""']},
        then=["r1: CONFIG SET masterauth example"],
    ),
    Sentinel("the Sentinels have no password", logins=LOGIN, settings={"redis": PASSWORD["redis"]}),
    Sentinel("a pair that needs a replica to write", servers=2),
    Sentinel("three Sentinels are gone for good", settings={"sentinel": GHOSTS}),
    Sentinel("two Sentinels no longer watch", then=["s2 s3: SENTINEL REMOVE mymaster"]),
    Sentinel("one Sentinel is dead", then=["s3: kill"]),
    Sentinel("the replicas have too little memory", settings={"r2 r3": ["maxmemory 500kb"]}),
]
