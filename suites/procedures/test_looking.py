"""Troubleshooting: the commands of the owner's document, as written there.

The owner runs the real platform, and docs/platform.md condenses the owner's architecture document.
"""

from __future__ import annotations

import pytest

from blinkchamber.components.redis import sentinels_have_password
from blinkchamber.conformance import cluster
from blinkchamber.conformance.exposure import does_not_apply
from blinkchamber.conformance.kubectl import Kubectl
from chaosblink.platforms import Target

pytestmark = pytest.mark.only_on("kubernetes", "the owner's commands are kubectl's and Helm's")

PART_OF = "app.kubernetes.io/part-of=blinkchamber-platform"


def test_vault_status_says_that_it_is_unsealed(kubectl: Kubectl) -> None:
    """The command "vault status" shows that Vault is initialised and unsealed."""
    output = kubectl("exec", "-n", "blinkchamber", "vault-0", "--", "vault", "status")
    fields = {line.split()[0]: line.split()[-1] for line in output.splitlines() if len(line.split()) == 2}
    assert fields["Sealed"] == "false"
    assert fields["Initialized"] == "true"


def test_get_pods_by_the_platforms_label_shows_every_instance(target: Target, kubectl: Kubectl) -> None:
    """The command "kubectl get pods" with the platform's label shows every server."""
    output = kubectl("get", "pods", "-A", "-l", PART_OF)
    shown = {line.split()[1] for line in output.splitlines()[1:]}
    assert {instance.name for instance in target.instances()} - shown == set()


def test_get_events_shows_the_newest_last(kubectl: Kubectl) -> None:
    """The documented "kubectl get events" shows the newest event last.

    Events without a last timestamp come first.
    """
    newest = "jsonpath={range .items[*]}{.lastTimestamp}{'\\n'}{end}"
    assert kubectl("get", "events", "-A", "--sort-by=.lastTimestamp").startswith("NAMESPACE")
    lines = kubectl("get", "events", "-A", "--sort-by=.lastTimestamp", "-o", newest).split()
    stamps = [line for line in lines if line[0].isdigit()]
    assert stamps
    assert stamps == sorted(stamps)


def test_top_pods_shows_every_instance(target: Target, kubectl: Kubectl) -> None:
    """The command "kubectl top pods" shows every server."""
    done = kubectl.run_unchecked("top", "pods", "-A")
    if "Metrics API not available" in done.stderr:
        does_not_apply("this cluster has no metrics server")
    assert done.code == 0, done.stderr
    shown = {line.split()[1] for line in done.stdout.splitlines()[1:]}
    assert {instance.name for instance in target.instances()} - shown == set()


def test_logs_of_a_database_server_are_there(kubectl: Kubectl) -> None:
    """The command "kubectl logs" shows the log of a PostgreSQL server."""
    assert len(kubectl("logs", "-n", "database", "postgresql-ha-postgresql-0").splitlines()) > 5


def test_the_sentinels_name_every_master(target: Target, kubectl: Kubectl) -> None:
    """The command "sentinel masters" lists every Redis set.

    The document's command has no password (finding 20), so it works only without `redis.sentinel.auth`.
    """
    command = ["redis-cli", "-p", "26379", "sentinel", "masters"]
    if sentinels_have_password(target.settings):
        command = ["/files/ask-sentinel.sh", "5", "localhost", "sentinel masters"]
    words = kubectl("exec", "-n", "database", "redis-sentinel-0", "--", *command).split()
    named = {words[place + 1] for place, word in enumerate(words[:-1]) if word == "name"}
    assert named == {f"set-{number + 1}" for number in {i.ordinal for i in target.instances("redis")}}


def test_redis_answers_ping_to_whoever_knows_the_password(kubectl: Kubectl) -> None:
    """The command "redis-cli ping" works with the password, and is refused without it.

    The document's command (finding 20) only gets the answer that a password is required.
    """
    written = kubectl.run_unchecked("exec", "-n", "database", "redis-master-0", "--", "redis-cli", "ping")
    assert "NOAUTH" in written.stdout + written.stderr
    corrected = ("sh", "-c", "REDISCLI_AUTH=$(cat /secrets/redis-password) redis-cli ping")
    assert kubectl("exec", "-n", "database", "redis-master-0", "--", *corrected).strip() == "PONG"


def test_deploy_umbrella_status_says_that_all_is_ready(target: Target) -> None:
    """The deployment's status shows that every workload is ready.

    Uses the library behind the script, which prints the same.
    """
    from blinkchamber.cluster.release import Release

    release = Release(cluster.as_release(target).api.cluster, lambda _: None)
    assert release.helm_status() == "deployed"
    assert release.unready() == []
    assert [one.name for one in release.workloads() if not one.whole] == []


NOT_TRIED = {
    "scripts/create-kind-cluster.sh": "it created this cluster, and a second one cannot exist at the same time",
    "scripts/deploy-umbrella.sh install": "it installed this release, and a second one cannot exist at the same time",
    "scripts/setup-mailu-secrets.sh": "the installation created them, and a second run changes none (chart tests)",
    "helm upgrade --set redis.master.replicaCount=5": "not tested by a procedure yet; the chart's tests render it",
}


@pytest.mark.parametrize("command", NOT_TRIED)
def test_not_tried_here(command: str) -> None:
    """The documented command "{command}" works."""
    pytest.skip(NOT_TRIED[command])
