"""A pod that cannot start is named at once, and ends the installation only if its trouble lasts."""

from types import SimpleNamespace

import pytest

from blinkchamber.own_chart.obstacles import Snapshot
from blinkchamber.own_chart.watching import STUCK_AFTER_S, InstallationWatch
from chaosblink.instances import PlatformError
from tests.support.kubernetes.starting_pods import crashing, job, pod, running, waiting

NO_NODE = {"type": "PodScheduled", "status": "False", "message": "0/4 nodes: 3 Insufficient cpu. preemption: none"}
MOUNT = {"reason": "FailedMount", "involvedObject": {"uid": "uid-db-0"}, "message": 'secret "tls" not found'}
REFUSED = {"reason": "FailedCreate", "involvedObject": {"uid": "set"}, "message": 'serviceaccount "db" not found'}
SET = {"metadata": {"name": "db", "namespace": "shop", "uid": "set"}, "spec": {"replicas": 3}, "status": {}}


def seen(*pods, workloads=(), jobs=(), warnings=()):
    return Snapshot(list(pods), list(workloads), list(jobs), list(warnings))


def attempt(name):
    return pod(name, {"terminated": {"exitCode": 1}}, phase="Failed", owner="Job")


class Watched:
    def __init__(self):
        self.now, self.lines = 0, []
        api = SimpleNamespace(
            ask=lambda *_, **__: {"items": []}, log_lines=lambda *_, **__: ["FATAL: password=hunter22"]
        )
        self._watch = InstallationWatch(api, ["shop"], self.lines.append, lambda: self.now)

    def at(self, seconds, snapshot):
        self.now = seconds
        return self._watch.is_done(snapshot)


@pytest.mark.parametrize(
    ("snapshot", "reason", "seconds"),
    [
        (seen(waiting("db-0", "ErrImagePull", "TLS handshake timeout")), "redis:7 cannot be pulled", STUCK_AFTER_S),
        (seen(waiting("db-0", "ErrImagePull", "dial tcp: lookup a.test: i/o timeout")), "i/o timeout", STUCK_AFTER_S),
        (seen(attempt("db-x"), jobs=[job("db")]), "Job shop/db: server ends with exit code 1", STUCK_AFTER_S),
        (seen(crashing("db-x", owner="Job"), jobs=[job("db")]), "Job shop/db: server ends", STUCK_AFTER_S),
        (seen(waiting("db-0", "CreateContainerConfigError", 'secret "db" not found')), 'secret "db" not found', 60),
        (seen(waiting("db-0", "ContainerCreating"), warnings=[MOUNT]), 'secret "tls" not found', 60),
        (seen(pod("db-0", conditions=[NO_NODE])), "no node takes it: 0/4 nodes: 3 Insufficient cpu.", 60),
        (seen(workloads=[SET], warnings=[REFUSED]), 'serviceaccount "db" not found', 60),
    ],
)
def test_a_trouble_is_named_at_once_and_ends_the_installation_if_it_lasts(snapshot, reason, seconds):
    watch = Watched()
    assert not watch.at(0, snapshot)
    assert not watch.at(seconds - 1, snapshot)
    assert [line for line in watch.lines if reason in line] == watch.lines[:1]
    with pytest.raises(PlatformError, match="shop/db") as error:
        watch.at(seconds, snapshot)
    assert reason in str(error.value)


@pytest.mark.parametrize(
    ("snapshot", "said"),
    [
        (seen(waiting("db-0", "ErrImagePull", "redis:7: not found"), waiting("x-0", "ContainerCreating")), "--image"),
        (seen(jobs=[job("migrate", "Failed")]), "Job shop/migrate: it has failed"),
    ],
)
def test_what_cannot_heal_ends_it_at_once(snapshot, said):
    with pytest.raises(PlatformError, match=said):
        Watched().at(0, snapshot)


@pytest.mark.parametrize(("reason", "said"), [("Error", "ends with exit code 1"), ("OOMKilled", "is out of memory")])
def test_a_crash_that_repeats_ends_the_installation(reason, said):
    watch = Watched()
    assert not watch.at(0, seen(crashing("db-0", 2, reason)))
    assert not watch.at(119, seen(crashing("db-0", 3, reason)))
    assert watch.lines[0] == f"not ready yet, Kubernetes retries: shop/db-0: server {said}"
    with pytest.raises(PlatformError, match=said):
        watch.at(120, seen(crashing("db-0", 3, reason)))


def test_a_server_that_waited_for_its_database_gets_another_attempt_after_its_back_off():
    watch, database = Watched(), running("db-0")
    crashed = {"terminated": {"exitCode": 1}}
    starting = pod("app-0", {"running": {}}, phase="Running", restartCount=7, lastState=crashed)
    assert not watch.at(0, seen(crashing("app-0", 6), database))
    assert not watch.at(299, seen(crashing("app-0", 6), database))
    assert not watch.at(300, seen(starting, database))
    assert watch.at(320, seen(running("app-0"), database))


def test_a_crash_is_borne_while_other_pods_advance_and_its_log_has_no_secret():
    watch = Watched()
    for step in range(4):
        assert not watch.at(100 * step, seen(crashing("app-0", 3 + step), running(f"db-{step}")))
    with pytest.raises(PlatformError) as error:
        watch.at(420, seen(crashing("app-0", 99), running("db-3")))
    assert error.value.log_tail == "FATAL: password=[left out]"


@pytest.mark.parametrize(
    ("other", "jobs", "seconds"),
    [
        (waiting("db-0", "ContainerCreating"), [], STUCK_AFTER_S),
        (pod("migrate-x", {"running": {}}, phase="Running", owner="Job"), [job("migrate")], 240),
        (waiting("db-0", "ImagePullBackOff"), [], STUCK_AFTER_S),
        (attempt("migrate-x"), [job("migrate")], STUCK_AFTER_S),
    ],
)
def test_a_crash_is_borne_longer_while_an_image_is_pulled_or_a_job_works(other, jobs, seconds):
    watch, snapshot = Watched(), seen(crashing("app-0", 4), other, jobs=jobs)
    assert not watch.at(0, seen(crashing("app-0", 3), other, jobs=jobs))
    assert not watch.at(seconds - 1, snapshot)
    with pytest.raises(PlatformError, match="app-0"):
        watch.at(seconds, snapshot)


def test_a_pod_that_never_gets_ready_is_awaited_and_then_named():
    watch, snapshot = Watched(), seen(pod("db-0", {"running": {}}, phase="Running"))
    assert not watch.at(0, snapshot)
    assert watch.lines == ["waiting for db-0"]
    with pytest.raises(PlatformError, match="db-0: server runs, but is not ready"):
        watch.at(STUCK_AFTER_S, snapshot)


def test_it_is_done_only_when_all_replicas_are_ready_and_all_jobs_complete():
    whole = SET | {"status": {"replicas": 3, "readyReplicas": 3}}
    assert not Watched().at(0, seen(running("db-0"), workloads=[SET | {"status": {"replicas": 1, "readyReplicas": 1}}]))
    assert not Watched().at(0, seen(running("db-0"), workloads=[whole], jobs=[job("migrate")]))
    first_attempt = attempt("migrate-x")
    assert Watched().at(0, seen(running("db-0"), first_attempt, workloads=[whole], jobs=[job("migrate", "Complete")]))
