"""With zitadel.program, the identity pods run ZITADEL itself."""

from __future__ import annotations

from blinkchamber.cluster import release_suite
from blinkchamber.cluster.zitadel import NAMESPACE
from tests.support.chart.objects import Objects, Render


def named(objects: Objects, kind: str, name: str) -> dict:
    return next(each for each in objects if each["kind"] == kind and each["metadata"]["name"].startswith(name))


def test_only_a_named_program_changes_image_and_product_and_nothing_else_of_the_set_up(render: Render) -> None:
    for sets, image, itself in (("", "identity", False), ("zitadel.program=/opt/zitadel", "zitadel", True)):
        objects = render(sets)
        [container] = named(objects, "Deployment", "zitadel")["spec"]["template"]["spec"]["containers"]
        assert container["image"].startswith(f"blinkchamber.test/{image}:")
        assert ({"name": "IDENTITY_PRODUCT", "value": "zitadel"} in container["env"]) is itself
        assert "vault-clients-password" in str(named(objects, "Job", "vault-setup"))
        assert container["lifecycle"] == {"preStop": {"sleep": {"seconds": 3}}}
        assert container["startupProbe"]["httpGet"]["path"] == "/healthz"


def test_the_network_policies_let_the_set_up_reach_vault(render: Render) -> None:
    [pod] = release_suite.render_template(
        "zitadel-setup", name="a", namespace=NAMESPACE, lifetime=1, image="", logins=[], policy=""
    )
    [rule] = (r for r in named(render(""), "NetworkPolicy", "edge")["spec"]["ingress"] if r["ports"][0]["port"] == 8200)
    assert any(
        peer["namespaceSelector"]["matchLabels"] == {"kubernetes.io/metadata.name": NAMESPACE}
        and peer["podSelector"]["matchLabels"].items() <= pod["metadata"]["labels"].items()
        for peer in rule["from"]
    )
