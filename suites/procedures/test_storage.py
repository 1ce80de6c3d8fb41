"""The cluster's storage as applications need it: tests the default StorageClass with a separate volume."""

from __future__ import annotations

import hashlib
import json
import secrets
from collections.abc import Callable, Iterator
from typing import Any

import pytest

from blinkchamber.cluster.values import read_deployed, suite_image
from blinkchamber.conformance import cluster
from blinkchamber.conformance.exposure import does_not_apply
from blinkchamber.conformance.kubectl import Kubectl
from chaosblink.platforms import Target
from chaosblink.waiting import until

pytestmark = pytest.mark.only_on("kubernetes", "a StorageClass is an object of Kubernetes")

DEFAULT = "storageclass.kubernetes.io/is-default-class"
LONGHORN = "driver.longhorn.io"
SIZE_MIB, LARGER_MIB = 64, 128
FILE_MIB = 16
STALL_S = 5.0
"""A longer write is an outage for the applications that wait for it: PostgreSQL drops standbys after 3 s."""
GROWN_WITHIN_S = 120.0
SYNCED = """
import os, time
longest = 0.0
with open("/data/log", "ab", buffering=0) as log:
    for _ in range(200):
        began = time.monotonic()
        log.write(os.urandom(4096))
        os.fsync(log.fileno())
        longest = max(longest, time.monotonic() - began)
print(longest)
"""


class Volume:
    """A claim of the default class and the pod that mounts it."""

    def __init__(self, kubectl: Kubectl, namespace: str, image: str) -> None:
        self.kubectl, self.namespace, self._image = kubectl, namespace, image

    def mount(self, claim: str = "data") -> None:
        """Start a pod with the claim at /data and wait until it runs."""
        box = {"name": "shell", "image": self._image, "command": ["sleep", "infinity"]}
        box["volumeMounts"] = [{"name": "data", "mountPath": "/data"}]
        volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": claim}}]
        spec = {"containers": [box], "volumes": volumes, "terminationGracePeriodSeconds": 0}
        spec["securityContext"] = {"runAsUser": 10001, "fsGroup": 10001}
        self.make("Pod", "writer", spec)
        self.kubectl("wait", "-n", self.namespace, "pod/writer", "--for=condition=Ready", "--timeout=120s")

    def unmount(self) -> None:
        """Kill the pod immediately."""
        self.kubectl("delete", "pod", "writer", "-n", self.namespace, "--force", "--grace-period=0")

    def claim(self, name: str = "data", **more: Any) -> None:
        """Request a volume."""
        wanted = {"requests": {"storage": f"{SIZE_MIB}Mi"}}
        self.make("PersistentVolumeClaim", name, {"accessModes": ["ReadWriteOnce"], "resources": wanted, **more})

    def make(self, kind: str, name: str, spec: dict[str, Any], version: str = "v1") -> None:
        """Apply an object in the test's namespace."""
        metadata = {"name": name, "namespace": self.namespace}
        made = {"apiVersion": version, "kind": kind, "metadata": metadata, "spec": spec}
        self.kubectl("apply", "-f", "-", stdin=json.dumps(made))

    def run(self, *command: str) -> str:
        """Run a command in the pod."""
        return self.kubectl.run_in_pod((self.namespace, "writer"), *command)

    def write(self) -> str:
        """Write a file of random bytes, sync it to disk and return its checksum."""
        self.run("sh", "-c", f"head -c {FILE_MIB}M /dev/urandom >/data/file && sync /data/file")
        return self.checksum()

    def checksum(self) -> str:
        """Read the file and return its checksum."""
        return self.run("sha256sum", "/data/file").split()[0]


@pytest.fixture
def storage(kubectl: Kubectl) -> dict[str, Any]:
    """Return the cluster's default StorageClass."""
    found = json.loads(kubectl("get", "storageclass", "-o", "json"))["items"]
    chosen = [each for each in found if each["metadata"].get("annotations", {}).get(DEFAULT) == "true"]
    if not chosen:
        does_not_apply("the cluster has no default StorageClass")
    return dict(chosen[0])


@pytest.fixture
def mounted(target: Target, kubectl: Kubectl, storage: dict[str, Any]) -> Iterator[Volume]:
    """Yield a small mounted volume, and remove it with its namespace."""
    assert storage["provisioner"]
    namespace = f"chaosblink-storage-{secrets.token_hex(3)}"
    kubectl("create", "namespace", namespace)
    try:
        made = Volume(kubectl, namespace, suite_image(read_deployed(cluster.as_release(target).api)))
        made.claim()
        made.mount()
        yield made
    finally:
        kubectl("delete", "namespace", namespace, "--wait=false")


def test_data_is_back_after_its_pod_is_lost(mounted: Volume) -> None:
    """A volume keeps its data when its pod is replaced."""
    written = mounted.write()
    mounted.unmount()
    mounted.mount()
    assert mounted.checksum() == written
    assert written != hashlib.sha256().hexdigest()


def test_no_write_waits_long_for_the_disk(mounted: Volume, record_property: Callable[[str, object], None]) -> None:
    """No write to a volume waits too long for the disk."""
    longest = float(mounted.run("python3", "-c", SYNCED))
    record_property("bound", STALL_S)
    assert longest < STALL_S


def test_a_full_volume_refuses_and_keeps_what_it_has(mounted: Volume) -> None:
    """A full volume refuses more data, and keeps what it has."""
    written = mounted.write()
    size = int(mounted.run("df", "--output=size", "-k", "/data").split()[-1]) // 1024
    if size > 4 * SIZE_MIB:
        does_not_apply(f"this class provides more than requested ({size} MiB), so a volume is as large as its node")
    mounted.run("sh", "-c", "! head -c 1G /dev/zero >/data/more")
    assert mounted.checksum() == written


def test_a_volume_grows_under_its_data(mounted: Volume, storage: dict[str, Any]) -> None:
    """A volume can be expanded without losing data."""
    if not storage.get("allowVolumeExpansion"):
        does_not_apply(f"class {storage['metadata']['name']} allows no expansion")
    written = mounted.write()
    wanted = {"spec": {"resources": {"requests": {"storage": f"{LARGER_MIB}Mi"}}}}
    mounted.kubectl("patch", "pvc", "data", "-n", mounted.namespace, "-p", json.dumps(wanted))

    def grown() -> bool:
        return int(mounted.run("df", "--output=size", "-k", "/data").split()[-1]) > 1.5 * SIZE_MIB * 1024

    until(grown, GROWN_WITHIN_S, "the file system is larger", every=1)
    assert mounted.checksum() == written


def test_a_snapshot_has_what_was_there(mounted: Volume, storage: dict[str, Any]) -> None:
    """A volume's snapshot restores the data as it was."""
    known = mounted.kubectl.run_unchecked("get", "volumesnapshotclass", "-o", "json")
    classes = [] if known.code else json.loads(known.stdout)["items"]
    if not any(each["driver"] == storage["provisioner"] for each in classes):
        does_not_apply(f"class {storage['metadata']['name']} has no snapshots here")
    written = mounted.write()
    source = {"source": {"persistentVolumeClaimName": "data"}}
    mounted.make("VolumeSnapshot", "before", source, "snapshot.storage.k8s.io/v1")
    ready = "--for=jsonpath={.status.readyToUse}=true"
    mounted.kubectl("wait", "-n", mounted.namespace, "volumesnapshot/before", ready, "--timeout=120s")
    assert mounted.write() != written
    mounted.unmount()
    place = {"apiGroup": "snapshot.storage.k8s.io", "kind": "VolumeSnapshot", "name": "before"}
    mounted.claim("again", dataSource=place)
    mounted.mount("again")
    assert mounted.checksum() == written


def test_longhorn_keeps_three_replicas_on_distinct_nodes(mounted: Volume, storage: dict[str, Any]) -> None:
    """Longhorn keeps three replicas of a volume on different nodes."""
    if storage["provisioner"] != LONGHORN:
        does_not_apply(f"class {storage['metadata']['name']} is not Longhorn's")
    name = mounted.kubectl("get", "pvc", "data", "-n", mounted.namespace, "-o", "jsonpath={.spec.volumeName}")
    label = f"longhornvolume={name}"

    def running() -> list[str]:
        found = json.loads(mounted.kubectl("get", "replicas.longhorn.io", "-A", "-l", label, "-o", "json"))["items"]
        return [each["spec"]["nodeID"] for each in found if each["status"].get("currentState") == "running"]

    until(lambda: len(running()) >= 3, GROWN_WITHIN_S, "three replicas run", every=1)
    assert len(set(running())) >= 3
