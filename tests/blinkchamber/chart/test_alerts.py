"""Tests with promtool that each alert fires on the metrics of its failure, and none on healthy metrics."""

from __future__ import annotations

import json
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from blinkchamber.components import COMPONENT_CLASSES
from blinkchamber.locations import CHART
from chaosblink.cli import main

RULES = CHART / "files" / "prometheus" / "rules.yml"
DAY = 86400

HEALTHY = {
    "pg_up{job='postgresql', instance='postgresql-0'}": 1,
    "pg_up{job='postgresql', instance='postgresql-1'}": 1,
    "up{job='postgresql', instance='postgresql-0'}": 1,
    "pg_standby_standbys{instance='postgresql-0'}": 1,
    "pg_standby_standbys{instance='postgresql-1'}": 0,
    "pg_standby_lag_seconds{instance='postgresql-1'}": 0.2,
    "pg_watcher_silent_seconds{instance='postgresql-0', name='repmgr'}": 1,
    "redis_up{instance='redis-master-0'}": 1,
    "redis_connected_slaves{instance='redis-master-0'}": 1,
    "redis_instance_info{instance='redis-master-0', role='master'}": 1,
    "redis_sentinel_master_status{instance='redis-sentinel-0', master_name='set-1', master_address='a:6379'}": 1,
    "redis_sentinel_master_status{instance='redis-sentinel-1', master_name='set-1', master_address='a:6379'}": 1,
    "up{job='vault', instance='vault-0'}": 1,
    "vault_core_active{instance='vault-0'}": 1,
    # A server that OpenBao has initialised keeps this stale series beside the real one.
    "vault_core_unsealed{instance='vault-0', cluster=''}": 0,
    "vault_core_unsealed{instance='vault-0', cluster='vault-cluster-1'}": 1,
    "up{job='identity', instance='identity-0'}": 1,
    "haproxy_server_status{proxy='pgpool', server='pgpool-0', state='UP'}": 1,
    "eventrelay_lag_seconds{instance='eventrelay-0'}": 0,
    "login_succeeded{instance='canary-0'}": 1,
    "eventrelay_queue_depth{instance='eventrelay-0', queue='high'}": 3,
    "probe_ssl_earliest_cert_expiry{instance='edge-0'}": DAY,
    "certificate_ends_seconds{server='edge-0'}": DAY,
    "node_filesystem_avail_bytes{instance='prometheus-0', mountpoint='/'}": 30,
    "node_filesystem_size_bytes{instance='prometheus-0', mountpoint='/'}": 100,
    "probe_success{job='backup', instance='backup-0'}": 1,
    "pg_backup_age_seconds{instance='postgresql-0', kind='full'}": 3000,
    "pg_backup_age_seconds{instance='postgresql-0', kind='incr'}": 300,
    "pg_backup_age_seconds{instance='postgresql-0', kind='vault'}": 600,
    "pg_backup_age_seconds{instance='postgresql-0', kind='redis'}": 600,
    "pg_backup_age_seconds{instance='postgresql-0', kind='drill'}": 3000,
}

WRONG = {
    "a dead PostgreSQL": ({"PostgreSQLDown"}, {"pg_up{job='postgresql', instance='postgresql-1'}": 0}),
    "a dead exporter": (
        {"PostgreSQLDown"},
        {"pg_up{job='postgresql', instance='postgresql-0'}": None, "up{job='postgresql', instance='postgresql-0'}": 0},
    ),
    "a dead Redis": ({"RedisDown"}, {"redis_up{instance='redis-master-0'}": 0}),
    "a sealed Vault": (
        {"VaultSealed", "VaultUnsealed"},
        {"vault_core_unsealed{instance='vault-0', cluster='vault-cluster-1'}": 0},
    ),
    "a sealed Vault that once was a standby": (
        {"VaultSealed", "VaultUnsealed"},
        {
            "vault_core_unsealed{instance='vault-0', cluster=''}": 1,
            "vault_core_unsealed{instance='vault-0', cluster='vault-cluster-1'}": 0,
        },
    ),
    "a dead Vault": (
        {"VaultSealed", "VaultUnsealed", "VaultNodeMissing"},
        {"up{job='vault', instance='vault-1'}": 0},
    ),
    "no standby": ({"PostgreSQLNotRedundant"}, {"pg_standby_standbys{instance='postgresql-0'}": 0}),
    "a standby that falls behind": (
        {"PostgreSQLReplicationLag"},
        {"pg_standby_lag_seconds{instance='postgresql-1'}": 45},
    ),
    "a repmgrd that hangs": (
        {"PostgreSQLWatcherHangs"},
        {"pg_watcher_silent_seconds{instance='postgresql-0', name='repmgr'}": 60},
    ),
    "a master that writes alone": (
        {"RedisNotRedundant"},
        {"redis_connected_slave_offset_bytes{instance='redis-master-0',slave_ip='lease'}": 0},
    ),
    "a set without replica": ({"RedisNotRedundant"}, {"redis_connected_slaves{instance='redis-master-0'}": 0}),
    "two opinions of a master": (
        {"SentinelsDisagree"},
        {"redis_sentinel_master_status{instance='redis-sentinel-2', master_name='set-1', master_address='b:6379'}": 1},
    ),
    "a dead identity": ({"ServerDown"}, {"up{job='identity', instance='identity-0'}": 0}),
    "a dead PgPool": ({"ServerDown"}, {"haproxy_server_status{proxy='pgpool', server='pgpool-0', state='UP'}": 0}),
    "logins that fail": ({"NobodyLogsIn"}, {"login_succeeded{instance='canary-0'}": 0}),
    "events that wait": ({"EventsLate"}, {"eventrelay_lag_seconds{instance='eventrelay-0'}": 90}),
    "a full queue": ({"EventsLate"}, {"eventrelay_queue_depth{instance='eventrelay-0', queue='high'}": 2000}),
    "a disk nearly full": (
        {"DiskNearlyFull"},
        {"node_filesystem_avail_bytes{instance='prometheus-0', mountpoint='/'}": 5},
    ),
    "old backups": (
        {"BackupTooOld"},
        {
            "pg_backup_age_seconds{instance='postgresql-0', kind='full'}": DAY,
            "pg_backup_age_seconds{instance='postgresql-0', kind='incr'}": 3 * 3600,
        },
    ),
    "an old copy of Vault": (
        {"BackupTooOld"},
        {"pg_backup_age_seconds{instance='postgresql-0', kind='vault'}": 2 * 3600},
    ),
    "no copy of Redis": ({"BackupDown"}, {"pg_backup_age_seconds{instance='postgresql-0', kind='redis'}": None}),
    "backups that are never restored": (
        {"BackupUnproven"},
        {"pg_backup_age_seconds{instance='postgresql-0', kind='drill'}": 3 * DAY},
    ),
    "a backup server that is down": ({"BackupDown"}, {"probe_success{job='backup', instance='backup-0'}": 0}),
    "no backup yet": ({"BackupDown"}, {"pg_backup_age_seconds{instance='postgresql-0', kind='full'}": None}),
    "a certificate that was not renewed": (
        {"CertificateEnds"},
        {"certificate_ends_seconds{server='edge-0'}": DAY / 12},
    ),
    "an expiring certificate without automatic renewal": (
        {"CertificateEnds"},
        {
            "probe_ssl_earliest_cert_expiry{instance='edge-0'}": 2 * DAY,
            "certificate_ends_seconds{server='edge-0'}": None,
        },
    ),
}
LOGINS = {
    "haproxy_backend_http_responses_total{proxy='identity', code='5xx', instance='edge-0'}": "0+2x100",
    "haproxy_backend_http_requests_total{proxy='identity', instance='edge-0'}": "0+50x100",
}
ANSWERS = "zitadel_http_requests_duration_seconds_count{{route='{}', status='{}', instance='identity-0'}}"


def fired(tmp_path: Path, series: dict[str, object], expected: set[str]) -> str:
    """Return promtool's complaints; after five minutes of these values, only the expected alerts should fire."""
    values = {
        name: value if isinstance(value, str) else f"{value}x100" for name, value in series.items() if value is not None
    }
    alerts = [{"labels": f'{{alertname="{name}"}}', "value": 1} for name in sorted(expected)]
    asked = "count by (alertname) (count by (alertname, component) (ALERTS{alertstate='firing'}))"
    test = {
        "interval": "5s",
        "input_series": [{"series": name, "values": value} for name, value in values.items()],
        "promql_expr_test": [{"expr": asked, "eval_time": "6m", "exp_samples": alerts}],
    }
    file = tmp_path / "test.yml"  # JSON is YAML
    file.write_text(json.dumps({"rule_files": [str(RULES)], "evaluation_interval": "5s", "tests": [test]}))
    done = subprocess.run(["promtool", "test", "rules", str(file)], capture_output=True, text=True, check=False)
    return "" if done.returncode == 0 else done.stdout + done.stderr


pytestmark = pytest.mark.skipif(not shutil.which("promtool"), reason="promtool is in Debian's package prometheus")


def test_a_healthy_platform_has_no_alert(tmp_path: Path) -> None:
    assert fired(tmp_path, HEALTHY, set()) == ""


@pytest.mark.parametrize(("expected", "wrong"), WRONG.values(), ids=WRONG)
@pytest.mark.long
def test_each_failure_fires_its_alert(tmp_path: Path, expected: set[str], wrong: dict[str, object]) -> None:
    assert fired(tmp_path, HEALTHY | wrong, expected) == ""


def test_failing_logins_fire_their_alert(tmp_path: Path) -> None:
    assert fired(tmp_path, HEALTHY | LOGINS, {"LoginsFail"}) == ""


@pytest.mark.parametrize(
    ("route", "status", "expected"),
    [
        pytest.param("/oauth/v2/authorize", 404, {"LoginsFail"}, id="no database at the start of a login"),
        pytest.param("/oauth/v2/token", 404, {"LoginsFail"}, id="no database at its end"),
        pytest.param("/oauth/v2/token", 400, set(), id="an expired code"),
        pytest.param("/v2/sessions", 404, set(), id="a mistyped user name"),
        pytest.param("other", 404, set(), id="an unknown path"),
    ],
)
def test_a_404_counts_only_where_users_cannot_cause_it(
    tmp_path: Path, route: str, status: int, expected: set[str]
) -> None:
    answers = {ANSWERS.format("/oauth/v2/token", 200): "0+50x100", ANSWERS.format(route, status): "0+2x100"}
    assert fired(tmp_path, HEALTHY | answers, expected) == ""


def test_every_alert_is_tested_and_says_what_to_do() -> None:
    from chaosblink.system import yaml_files

    rules = yaml_files.read_yaml(RULES)["groups"][0]["rules"]
    alerts = {rule["alert"]: rule for rule in rules if "alert" in rule}
    assert set(alerts) == {name for names, _ in WRONG.values() for name in names} | {"LoginsFail"}
    assert all(rule["annotations"]["runbook"] and rule["annotations"]["summary"] for rule in alerts.values())


def test_runbooks_name_only_commands_that_work() -> None:
    named = re.findall(r"chaosblink ([\w-]+) ?(\w*)", RULES.read_text())
    assert named
    for command, word in named:
        assert command in main.commands
        assert command != "status" or word not in COMPONENT_CLASSES, "status takes no component"
