"""Validates our cert-manager objects against models generated from its own definitions."""

from __future__ import annotations

import base64

from cloudcoil.models.cert_manager.v1 import Certificate, Issuer

from blinkchamber.chart import chart_names
from blinkchamber.chart.chart_names import VAULT_INIT_SECRET
from blinkchamber.cluster import cert_manager, generated, secret_catalogue
from blinkchamber.servers.certificate_secrets import SecretStore
from chaosblink.platforms.kubernetes.api import Api
from tests.support.chart.kept import Kept
from tests.support.chart.objects import Objects, Render, named, of_kind

MODELS = {"Certificate": Certificate, "Issuer": Issuer}
ONE = (
    "tls.certificates[0].namespace=ingress,tls.certificates[0].name=edge-tls,"
    "tls.certificates[0].hosts={identity.blinkchamber.test,*.edge-nodes}"
)


def installed(api: Api) -> list[dict[str, object]]:
    """The certificates that cert-manager is given by an installation."""
    generated.ensure_secrets(api)
    authority, _ = generated.ensure_certificates(api, vault_renews=True)
    return cert_manager.prepare_renewals(api, authority)


def unknown(given: object, read: object) -> object:
    """Return the fields that the model dropped as unknown."""
    if isinstance(given, dict) and isinstance(read, dict):
        return {key: lost for key, each in given.items() if (lost := unknown(each, read.get(key, "dropped")))}
    return given if read == "dropped" else None


def test_every_object_is_one_that_cert_manager_defines(render: Render) -> None:
    for item in of_kind(render(ONE), *MODELS):
        read = MODELS[item["kind"]].model_validate(item).model_dump(mode="json", by_alias=True, exclude_none=True)
        assert not unknown(item, read)
        assert unknown({**item, "spek": 1}, read)


def test_a_certificate_is_renewed_before_the_platform_would_do_it(render: Render) -> None:
    hours = "servers.certificates.env.CERTIFICATE_HOURS=6"
    (spec,) = [item["spec"] for item in of_kind(render(f"{ONE},{hours}"), "Certificate")]
    assert (spec["secretName"], spec["duration"], spec["renewBefore"]) == ("edge-tls", "6h", "180m")
    assert spec["dnsNames"] == ["identity.blinkchamber.test", "*.edge-nodes"]


def test_without_cert_manager_none_of_its_objects_is_rendered(objects: Objects, api: Api, kept: Kept) -> None:
    assert not [item for item in objects if item["kind"] in MODELS]
    assert installed(api) == []
    assert not [place for place in kept.secrets if cert_manager.ISSUER_SECRET in place]


def test_a_new_installation_has_every_certificate_renewed(api: Api, kept: Kept) -> None:
    kept.served = {cert_manager.API_PATH}
    assert len(installed(api)) == len(secret_catalogue.CERTIFICATES)
    password = kept.secrets["blinkchamber", chart_names.PASSWORDS_SECRET]["vault-certificates-password"]
    logins = {data["secret-id"] for (_, name), data in kept.secrets.items() if name == cert_manager.ISSUER_SECRET}
    assert logins == {password}
    kept.secrets[VAULT_INIT_SECRET] = {"done": "eA=="}  # the next upgrade
    assert len(installed(api)) == len(secret_catalogue.CERTIFICATES)


def test_a_vault_that_never_got_the_key_is_asked_for_nothing(api: Api, kept: Kept) -> None:
    kept.served, kept.secrets[VAULT_INIT_SECRET] = {cert_manager.API_PATH}, {"done": "eA=="}
    assert installed(api) == []


def test_issuers_trust_a_new_ca_as_well(api: Api, kept: Kept) -> None:
    kept.served = {cert_manager.API_PATH}
    installed(api)
    place = SecretStore(api)
    place.trust(place.trusted() * 2)
    for namespace in cert_manager.NAMESPACES:
        assert base64.b64decode(kept.secrets[namespace, cert_manager.ISSUER_SECRET]["ca.crt"]).count(b"BEGIN") == 2


def test_its_controller_reaches_vault(render: Render) -> None:
    objects = render(ONE)
    policy = named(objects, "NetworkPolicy", "vault-for-cert-manager")["spec"]
    vault = named(objects, "StatefulSet", "vault")["spec"]["template"]["metadata"]["labels"]
    assert policy["podSelector"]["matchLabels"].items() <= vault.items()
    assert policy["ingress"][0]["ports"] == [{"protocol": "TCP", "port": 8200}]
