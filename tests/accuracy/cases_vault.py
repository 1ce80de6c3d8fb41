"""Clusters of OpenBao on Raft. No case says what should happen: the kill decides."""

from tests.accuracy.declared_clusters import Vault

OTHER_IDS = {"vault": {"storage": {"raft": {"node_id": "id-of-$name"}}}}
WITHOUT_V3 = {"entries": {"vault": {"without": ["v3"]}}, "settles_s": 15}

CASES = [
    Vault("certificates for one day", sound=True, tls=True, then=["vault: certify 1", "vault: hup"]),
    Vault("four voters whose ids are not their names", sound=True, servers=4, settings=OTHER_IDS),
    Vault("three voters and a non-voter", sound=True, servers=4, non_voters=["v2"]),
    Vault("a command unseals it", sound=True, seal="shamir", entries={"vault": {"after_start": "true"}}),
    Vault("two voters", servers=2),
    Vault("two voters and a non-voter", non_voters=["v3"]),
    Vault("a non-voter stands in for a dead voter", servers=4, non_voters=["v4"], then=["v3: kill"], **WITHOUT_V3),
    Vault("a replaced voter was not removed", servers=4, then=["v3: kill"], **WITHOUT_V3),
    Vault("a standby is frozen", then=["v3: freeze"]),
    Vault("a standby has restarted and is sealed", seal="shamir", then=["v3: kill", "v3: start"]),
    Vault("nothing unseals it", seal="shamir"),
    Vault("a standby announces a closed port", settings={"v3": {"cluster_addr": "https://127.0.0.1:$closed"}}),
]
