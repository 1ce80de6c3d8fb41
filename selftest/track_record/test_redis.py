"""Misbehaviour of Redis and Sentinel, on one master, its replica and three Sentinels."""

from __future__ import annotations

import shutil
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from blinkchamber.conformance.scratch import ScratchProcess
from chaosblink.instances import Instance
from chaosblink.system.environment import server_environment
from chaosblink.waiting import until
from selftest.track_record.trial import WITHIN_S, Trial, watch

PARTITION_NS = 8_000_000_000
"""Twice as long as a master that is cut off may acknowledge writes."""
patient_sentinels = pytest.mark.values("redis.sentinel.env.SENTINEL_DOWN_AFTER_MS=10000")
"""A master restarts before the Sentinels miss it, even on a busy machine."""


def started(trial: Trial) -> list[Instance]:
    """Start the servers and a writer, and return master and replica."""
    trial.start("redis", "sentinel")
    trial.until_redundant("redis")
    sentinel = trial.component("sentinel")

    def known() -> bool:
        return all(sentinel.masters(each)["set-1"]["num-slaves"] == "1" for each in sentinel.instances())

    until(known, WITHIN_S, "every Sentinel knows the replica", every=0.5)
    trial.write("redis-1/persistent")
    return trial.target.instances("redis")


def test_partitioned_master(trial: Trial) -> None:
    """A master that is cut off acknowledges writes, and discards them when it rejoins."""
    trial.misconfigure("redis/redis.conf", "min-replicas-to-write 1", "min-replicas-to-write 0")
    master, replica = started(trial)
    with trial.fault("isolate", master, clients=False) as t0:
        until(lambda: time.monotonic_ns() > t0 + PARTITION_NS and trial.leads(replica), WITHIN_S, "the replica leads")
    trial.read_back()
    trial.expect(trial.judge("partition-loss-is-bounded"), symptom=not trial.refused_with("NOREPLICAS"))


def test_manual_failover(trial: Trial) -> None:
    """After SENTINEL FAILOVER the old master is not demoted for seconds, so neither master has a replica."""
    trial.misconfigure("sentinel/start.sh", 'echo "sentinel client-reconfig-script', ': "')
    trial.misconfigure("redis/lease.pl", r"lead_alone(\%info, @replicas)", "0")  # it would also demote the old master
    master, replica = started(trial)
    with trial.component("sentinel").client() as sentinel:
        asked = time.monotonic_ns()
        sentinel.execute_command("SENTINEL", "FAILOVER", "set-1")
    until(lambda: trial.leads(replica) and not trial.leads(master), WITHIN_S, "the roles are swapped", every=0.5)
    trial.hit(master, asked, {"promoted": replica.name})
    swapped = time.monotonic_ns()
    watch(lambda: trial.writes_succeed(swapped), 30)
    trial.read_back()
    trial.told.append(f"acknowledged writes lost: {trial.judge('nothing-acknowledged-is-lost').measured}")
    trial.expect(trial.judge("redis-switchover-writes-back"), symptom=trial.refused_with("NOREPLICAS"))


def test_empty_replica(trial: Trial) -> None:
    """Sentinel promotes a replica that never synchronised, and the returning master copies it."""
    trial.misconfigure("redis/start.sh", "replica-priority $(priority)", "replica-priority 100")
    trial.misconfigure("redis/lease.pl", "keep_role($is_current ? 0 : 1);", "keep_role(0);")
    master, replica = started(trial)
    with trial.fault("disk-loss", replica, stays_down=True), trial.fault("kill", master, stays_down=True):
        trial.target.start(replica)
        until(lambda: trial.component("redis").role(replica), WITHIN_S, "the empty replica answers", every=0.5)
        watch(lambda: trial.logged("sentinel", "+switch-master"), 20)  # three attempts of the Sentinels
    trial.read_back()
    trial.expect(trial.judge("an-empty-disk-alone-loses-nothing"), symptom=trial.leads(replica))


@patient_sentinels
def test_empty_master(trial: Trial) -> None:
    """A master restarts without its data before the Sentinels miss it, and its replica copies it."""
    trial.misconfigure("redis/start.sh", 'elif [ "${5:-0}" -gt 0 ]', "elif false")
    master, _ = started(trial)
    with trial.fault("disk-loss", master):
        trial.read_back()
    trial.expect(trial.judge("an-empty-disk-loses-nothing"), symptom=trial.leads(master))


@patient_sentinels
def test_delayed_aof(trial: Trial) -> None:
    """During a slow fsync Redis acknowledges writes that are in no file. After a kill, its replica drops them too."""
    trial.misconfigure("redis/start.sh", 'view=$(wait_for_failover "$view")', ":")
    master, _ = started(trial)
    with writes_held_back(trial, master), trial.fault("kill", master):
        trial.read_back()
    trial.expect(trial.judge("nothing-acknowledged-is-lost"), symptom=trial.leads(master))


@contextmanager
def writes_held_back(trial: Trial, master: Instance) -> Iterator[None]:
    """Delay the server's fsync, and yield early in the two seconds for which it then keeps writes in memory."""
    assert shutil.which("strace"), "strace is missing: run `make track-record`, which installs it"
    with trial.component("redis").client(master) as server:
        threads = Path(f"/proc/{server.info()['process_id']}/task").iterdir()
        syncing = next(thread.name for thread in threads if (thread / "comm").read_text().startswith("bio_aof"))
        command = ["strace", "-p", syncing, "-e", "trace=fdatasync", "-e", "inject=fdatasync:delay_enter=4s"]
        delay = ScratchProcess(command, trial.folder / "strace.log", server_environment())

        def held_back() -> bool:
            return bool(400 < server.info("persistence")["aof_buffer_length"] < 800)  # bytes; a write has about 100

        try:
            until(held_back, WITHIN_S, "Redis holds writes back", every=0.03)
            yield
        finally:
            delay.stop()
