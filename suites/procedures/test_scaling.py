"""Manual scaling: identity out and in again, and the values that Helm keeps."""

from __future__ import annotations

import pytest

from blinkchamber.chart import chart_names
from blinkchamber.cluster.release import NAMESPACE, Release
from blinkchamber.components.identity import Identity
from blinkchamber.conformance import cluster
from blinkchamber.conformance.kubectl import Kubectl
from blinkchamber.helm import Helm
from blinkchamber.locations import CHART
from chaosblink.platforms import Target
from chaosblink.waiting import until

pytestmark = pytest.mark.only_on("kubernetes", "the owner's commands are kubectl's and Helm's")

WITHIN = "--timeout=120s"


@pytest.mark.disturbs
def test_identity_is_scaled_out_and_in_again(target: Target, kubectl: Kubectl) -> None:
    """The identity service can be scaled out and in again.

    Run `kubectl scale` as in the document, and wait each time until the new number of nodes serves.
    """
    before = int(target.settings["zitadel"]["replicaCount"])
    try:
        kubectl("scale", "deployment", "zitadel", "-n", "identity", f"--replicas={before + 1}")
        kubectl("rollout", "status", "deployment/zitadel", "-n", "identity", WITHIN)
        assert endpoints(kubectl) == before + 1
    finally:
        kubectl("scale", "deployment", "zitadel", "-n", "identity", f"--replicas={before}")
        kubectl("rollout", "status", "deployment/zitadel", "-n", "identity", WITHIN)
    until(lambda: endpoints(kubectl) == before, 60, f"{before} nodes serve", every=0.5)
    until(lambda: len(Identity(target).instances()) == before, 60, "the others are gone", every=0.5)


def endpoints(kubectl: Kubectl) -> int:
    """Return the number of nodes to which the Service sends requests."""
    ready = "jsonpath={range .items[*].endpoints[?(@.conditions.ready==true)]}{.addresses[0]}{'\\n'}{end}"
    selector = "kubernetes.io/service-name=zitadel"
    return len(kubectl("get", "endpointslices", "-n", "identity", "-l", selector, "-o", ready).split())


@pytest.mark.confirms_defect(13)
def test_the_documents_upgrade_would_forget_every_other_value(target: Target) -> None:
    """Known defect of the design: the documented Helm upgrade would reset the release's other values.

    Finding 13, computed by Helm's dry run on the live release.
    """
    context = cluster.as_release(target).api.cluster
    change = {"postgresql-ha": {"postgresql": {"replicaCount": 5}}}
    helm = Helm(context, NAMESPACE, chart_names.RELEASE)
    own = helm.values().get("images", {})
    forgetful = images(helm.planned(CHART, change))
    careful = images(helm.planned(CHART, change, "--reuse-values"))
    wanted = {
        f"{own[name]['repository']}:{own[name]['tag']}" for name in ("identity", "edge", "postgresql") if name in own
    }
    assert wanted, "the release was installed without images of its own, so there is nothing to forget"
    assert wanted <= careful
    assert wanted & forgetful == set()


def images(manifest: str) -> set[str]:
    """Return all images in a manifest."""
    return {line.split()[-1] for line in manifest.splitlines() if line.strip().startswith("image:")}


@pytest.mark.disturbs
def test_an_upgrade_keeps_every_other_value_and_a_rollback_takes_it_back(target: Target) -> None:
    """An upgrade with the deployment script keeps all other values, and can be rolled back.

    Use the library behind scripts/deploy-umbrella.sh to add an identity node by a value, then roll back.
    """
    release = Release(cluster.as_release(target).api.cluster, lambda _: None)
    before = release.chosen_values()
    wanted = int(target.settings["zitadel"]["replicaCount"]) + 1
    release.upgrade({"zitadel": {"replicaCount": wanted}})
    try:
        kept = release.chosen_values()
        assert kept["zitadel"]["replicaCount"] == wanted
        assert {key: value for key, value in kept.items() if key != "zitadel"} == {
            key: value for key, value in before.items() if key != "zitadel"
        }
        assert len(Identity(target).instances()) == wanted
    finally:
        release.rollback()
    assert release.chosen_values() == before
