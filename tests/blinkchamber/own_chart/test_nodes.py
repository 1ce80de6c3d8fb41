"""The cluster gets the nodes, labels and storage classes that a chart needs, or the chart is refused."""

import pytest

from blinkchamber.own_chart import node_count, nodes
from blinkchamber.own_chart.images import full_name
from chaosblink.conformance.charts.objects import Object
from chaosblink.conformance.charts.release import Release
from chaosblink.instances import PlatformError

LAPTOP, ZONE = node_count.Resources(4, 16), "topology.kubernetes.io/zone"
OWN = {"labelSelector": {"matchLabels": {"app": "db"}}, "topologyKey": "kubernetes.io/hostname"}


def apart(term=OWN, kind="required"):
    return {"affinity": {"podAntiAffinity": {f"{kind}DuringSchedulingIgnoredDuringExecution": [term]}}}


def release(replicas=3, resources=None, claims=(), **pod):
    template = {"metadata": {"labels": {"app": "db"}}, "spec": {"containers": [{"resources": resources}], **pod}}
    spec = {"replicas": replicas, "template": template, "volumeClaimTemplates": list(claims)}
    return Release([Object({"kind": "StatefulSet", "metadata": {"name": "db"}, "spec": spec})])


@pytest.mark.parametrize(
    ("chart", "count"),
    [
        (release(1), 3),
        (release(5), 3),
        (release(5, **apart()), 5),
        (release(5, **apart(kind="preferred")), 3),
        (release(5, **apart(OWN | {"labelSelector": {"matchLabels": {"app": "web"}}})), 3),
        (release(4, topologySpreadConstraints=[OWN | {"maxSkew": 1}]), 4),
        (release(4, topologySpreadConstraints=[OWN | {"whenUnsatisfiable": "ScheduleAnyway"}]), 3),
        (release(5, {"requests": {"cpu": "2"}}), 5),
        (release(3, {"limits": {"cpu": "3500m"}}), 4),  # the control plane has less room
        (release(6, {"requests": {"memory": "7Gi"}}), 3),
    ],
)
def test_there_are_enough_nodes(chart, count):
    assert node_count.count_needed(chart, LAPTOP) == count


@pytest.mark.parametrize(
    ("chart", "said"),
    [
        (release(1, {"requests": {"memory": "32Gi"}}), "a pod of StatefulSet db requests 0 cores and 32 GiB"),
        (release(1, {"requests": {"cpu": "many"}}), "no quantity"),
        (release(9, **apart()), "do not all fit on 8 nodes"),
        (release(999_999_999), "more than 800 pods"),
    ],
)
def test_what_cannot_fit_is_refused(chart, said):
    with pytest.raises(PlatformError, match=said):
        node_count.count_needed(chart, LAPTOP)


def test_the_report_says_if_the_machine_is_overbooked():
    assert not list(node_count.overbooking_warnings(release(3, {"requests": {"cpu": "1"}}), LAPTOP))
    [said] = node_count.overbooking_warnings(release(3, {"requests": {"cpu": "2"}}), LAPTOP)
    assert "request 6 cores" in said


def test_nodes_get_the_selected_labels_and_zones_of_their_own():
    chart = release(nodeSelector={"pool": "db", "kubernetes.io/os": "linux"}, **apart(OWN | {"topologyKey": ZONE}))
    assert nodes.labels_by_node(chart, 2) == [{"pool": "db", ZONE: "kind-1"}, {"pool": "db", ZONE: "kind-2"}]


def test_the_storage_classes_of_claims_are_found():
    claims = [{"spec": {"storageClassName": name}} for name in ("gp3", None, "")]
    assert nodes.storage_classes(release(claims=claims)) == ["gp3"]


@pytest.mark.parametrize(
    ("written", "stored"),
    [
        ("redis", "docker.io/library/redis:latest"),
        ("docker.io/redis:7", "docker.io/library/redis:7"),
        ("team/app:1", "docker.io/team/app:1"),
        ("localhost/app:1", "localhost/app:1"),
        ("registry.example:5000/app", "registry.example:5000/app:latest"),
    ],
)
def test_an_image_gets_the_name_under_which_a_node_looks_for_it(written, stored):
    assert full_name(written) == stored
