"""With zitadel.program, the identity pods run ZITADEL itself."""

from __future__ import annotations

from tests.chart.conftest import Objects, Render


def named(objects: Objects, kind: str, name: str) -> dict:
    return next(each for each in objects if each["kind"] == kind and each["metadata"]["name"].startswith(name))


def test_only_a_named_program_changes_image_product_and_the_role_of_its_set_up(render: Render) -> None:
    for sets, image, itself in (("", "identity", False), ("zitadel.program=/opt/zitadel", "zitadel", True)):
        objects = render(sets)
        [container] = named(objects, "Deployment", "zitadel")["spec"]["template"]["spec"]["containers"]
        assert container["image"].startswith(f"blinkchamber.test/{image}:")
        assert ({"name": "IDENTITY_PRODUCT", "value": "zitadel"} in container["env"]) is itself
        assert ("vault-clients-password" in str(named(objects, "Job", "vault-setup"))) is itself
