"""Each snippet of values removes its finding.

The charts are small ones of our own, with the keys of the public ones. To try the public charts themselves, unpack
them into one folder under the names in `PUBLIC`, and name it in PUBLIC_CHARTS.
"""

import os
from pathlib import Path

import pytest
import yaml

from chaosblink.conformance.charts.reading import read_chart
from chaosblink.conformance.charts.renderer import Chart

pytestmark = pytest.mark.usefixtures("has_helm")
SHOP = Path(__file__).with_name("shop")
INJECTED = r"podAnnotations.vault\.hashicorp\.com/agent-inject=true"
RAFT = "server.ha.raft.enabled=true"
OWN_CONFIG = 'server.ha.raft.config=storage"raft"{}seal"awskms"{}'
CASES = [
    ("vault", "", "vault-storage"),
    ("vault", "server.livenessProbe.enabled=true", "vault-config"),
    ("vault", RAFT, "vault-join"),
    ("vault", f"{RAFT} server.ha.replicas=2", "vault-quorum"),
    ("vault", f"{RAFT} server.ha.replicas=2 {OWN_CONFIG}", "vault-quorum"),
    ("vault", f"{RAFT} server.dataStorage.enabled=false", "vault-persistence"),
    ("vault", 'server.ha.config=storage"raft"{path="/vault/data"}', "vault-persistence"),
    ("vault", "server.ha.disruptionBudget.enabled=false", "chart-budgets"),
    ("vault", "server.ha.disruptionBudget.maxUnavailable=2", "chart-budgets"),
    ("vault", "", "vault-service"),
    ("vault", "", "vault-injector"),
    ("sessions", "replica.replicaCount=1", "redis-candidate"),
    ("sessions", "sentinel.enabled=false", "redis-candidate"),
    ("sessions", "replica.replicaCount=2", "sentinel-quorum"),
    ("sessions", "sentinel.quorum=3", "sentinel-quorum"),
    ("sessions", "", "redis-lone-master"),
    ("sessions", "replica.persistence.enabled=false", "redis-persistence"),
    ("sessions", "replica.pdb.create=false", "chart-budgets"),
    ("sessions", "replica.podAntiAffinityPreset=", "chart-placement"),
    ("sessions", f"replica.{INJECTED}", "vault-injection"),
    ("redis-ha", "replicas=2", "sentinel-quorum"),
    ("redis-ha", "redis.config.min-replicas-to-write=0", "redis-lone-master"),
    ("redis-ha", "redis.config.min-replicas-to-write=2", "redis-spare-replica"),
    ("redis-ha", "persistentVolume.enabled=false", "redis-persistence"),
    ("redis-ha", "", "chart-budgets"),
    ("pg", "postgresql.replicaCount=1", "postgresql-candidate"),
    ("pg", "postgresql.replicaCount=2", "postgresql-quorum"),
    ("pg", "", "postgresql-synchronous"),
    ("pg", "", "postgresql-fencing"),
    ("pg", "persistence.enabled=false", "postgresql-persistence"),
    ("pg", "postgresql.pdb.create=false", "chart-budgets"),
    ("pg", "postgresql.podAntiAffinityPreset=", "chart-placement"),
    ("pg", f"postgresql.{INJECTED}", "vault-injection"),
    ("pg", f"pgpool.{INJECTED}", "vault-injection"),
    ("pg", "", "postgresql-service"),
    ("cnpg", "cluster.affinity.enablePodAntiAffinity=false", "postgresql-candidate"),
    ("cnpg", "cluster.enablePDB=false", "postgresql-candidate"),
    ("cnpg", "cluster.postgresql.parameters.fsync='off'", "postgresql-persistence"),
    ("cnpg", "cluster.postgresql.synchronous.dataDurability=preferred", "postgresql-synchronous"),
    ("cnpg", "cluster.instances=1", "postgresql-candidate"),
    ("cnpg", "", "postgresql-synchronous"),
    ("cnpg", "cluster.postgresql.synchronous.number=2", "postgresql-spare-standby"),
    ("zitadel", "replicaCount=1", "identity-replicas"),
    ("zitadel", 'topologySpreadConstraints=[{"topologyKey":"zone"}]', "identity-replicas"),
    ("zitadel", "", "chart-budgets"),
]
NEED_AN_UMBRELLA = ("vault-service", "vault-injector")
SENTINELS = "architecture=replication sentinel.enabled=true"
PUBLIC = {
    "vault": {"vault": "server.ha.enabled=true", "openbao": "server.ha.enabled=true"},
    "sessions": {"redis": SENTINELS, "valkey": SENTINELS},
    "redis-ha": {"redis-ha": ""},
    "pg": {"postgresql-ha": ""},
    "cnpg": {"cnpg-cluster": ""},
    "zitadel": {"zitadel": f"zitadel.masterkey={'k' * 32} replicaCount=2"},
}


def check(chart: Path, settings: list[str], rule: str, folder: Path) -> None:
    """Break a chart with a values file, and repair it with a second one."""
    values: dict = {}
    for setting in settings:
        *path, last = (part.replace("\0", ".") for part in setting.replace(r"\.", "\0").split("=")[0].split("."))
        place = values
        for key in path:
            place = place.setdefault(key, {})
        value = setting.partition("=")[2]
        place[last] = value if "/" in last or not value else yaml.safe_load(value)
    (broken := folder / "broken.yaml").write_text(yaml.safe_dump(values))
    before = {each.rule: each for each in read_chart(Chart(str(chart), (str(broken),)), with_values=False).results}
    assert before[rule].status == "fail"
    assert before[rule].snippet

    (fix := folder / "fix.yaml").write_text(before[rule].snippet)
    after = read_chart(Chart(str(chart), (str(broken), str(fix))), with_values=False)
    still = {each.rule for each in after.results if each.status == "fail"}
    assert not still & {rule, "chart-render"}


@pytest.mark.parametrize(("key", "settings", "rule"), CASES)
def test_the_snippet_removes_the_finding(key: str, settings: str, rule: str, tmp_path: Path) -> None:
    database = ["cnpg.enabled=true"] if key == "zitadel" else []
    check(SHOP, [*database, *(f"{key}.{one}" for one in ["enabled=true", *settings.split()])], rule, tmp_path)


def test_no_snippet_replaces_the_users_own_redis_settings(tmp_path: Path) -> None:
    (own := tmp_path / "own.yaml").write_text("sessions: {enabled: true, replica: {configuration: maxmemory 1gb}}")
    found = {each.rule: each for each in read_chart(Chart(str(SHOP), (str(own),)), with_values=False).results}
    assert (found["redis-lone-master"].status, found["redis-lone-master"].snippet) == ("fail", "")


@pytest.mark.long
@pytest.mark.parametrize(
    ("name", "settings", "rule"),
    [
        (name, f"{base} {settings}", rule)
        for key, settings, rule in CASES
        for name, base in PUBLIC[key].items()
        if rule not in NEED_AN_UMBRELLA
    ],
)
def test_the_snippet_works_in_the_public_chart(name: str, settings: str, rule: str, tmp_path: Path) -> None:
    if not (folder := os.environ.get("PUBLIC_CHARTS")):
        pytest.skip("PUBLIC_CHARTS names no folder with the public charts")
    check(Path(folder, name), settings.split(), rule, tmp_path)
