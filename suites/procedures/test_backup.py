"""Manual backups: the CronJobs can be started at any time, for instance before an upgrade."""

from __future__ import annotations

import secrets

import pytest

from blinkchamber.conformance.exposure import does_not_apply
from blinkchamber.conformance.kubectl import Kubectl
from chaosblink.platforms import Target
from chaosblink.waiting import until

pytestmark = pytest.mark.only_on("kubernetes", "a CronJob is an object of Kubernetes")

WITHIN_S = 180


@pytest.mark.parametrize("kind", ["full", "incr", "copies", "drill"])
def test_a_backup_is_made_when_somebody_asks(
    target: Target, kubectl: Kubectl, kind: str, request: pytest.FixtureRequest
) -> None:
    """A backup job can be started by hand, and completes."""
    if not target.settings["backup"]["enabled"]:
        request.node.user_properties.append(("switched_off", "backup.enabled"))
        does_not_apply("backup.enabled is false")
    job = f"backup-{kind}-{secrets.token_hex(3)}"
    kubectl("create", "job", job, f"--from=cronjob/backup-{kind}", "-n", "database")
    ended = "jsonpath={.status.conditions[?(@.status=='True')].type}"
    found = until(lambda: kubectl("get", "job", job, "-n", "database", "-o", ended), WITHIN_S, f"{job} ends", every=2.0)
    assert "Complete" in found.split(), kubectl("logs", f"job/{job}", "-n", "database")
    kubectl("delete", "job", job, "-n", "database")
