"""A watch gives its clients the certificates that the user's files have now."""

import datetime
from pathlib import Path

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from chaosblink.instances import Service
from chaosblink.platforms import logs
from chaosblink.platforms.file import rotation
from chaosblink.system import certificates


def issued():
    key, name = ec.generate_private_key(ec.SECP256R1()), x509.Name.from_rfc4514_string("CN=test")
    signed = certificates.unsigned_certificate(name, name, key, datetime.timedelta(days=1)).sign(key, hashes.SHA256())
    return [
        pem.decode().strip() for pem in (signed.public_bytes(serialization.Encoding.PEM), certificates.private_pem(key))
    ]


@pytest.fixture
def service(tmp_path):
    certificate, key = issued()
    values = {"ca.crt": issued()[0], "tls.crt": certificate, "tls.key": key, "password": "old"}
    files = {name: str(tmp_path / f"copy-{name}") for name in (*values, "certificate")}
    Path(files["certificate"]).write_text(f"{certificate}\n{key}\n")
    for name, value in values.items():
        (tmp_path / name).write_text(value)
        Path(files[name]).write_text(value)
        rotation.note_source(files[name], f"file:{name}", str(tmp_path))
    return Service(files=files)


def replace(service, name, text):
    Path(service.ca_file).with_name(name).write_text(text)
    rotation.renew_certificates(service)


def test_a_new_ca_is_added_once_its_file_is_complete(service):
    old, new = service.value("ca.crt"), issued()[0]
    for text, trusted in (("", old), (new[:200], old), (new, f"{old}\n{new}"), (new, f"{old}\n{new}")):
        replace(service, "ca.crt", text)
        assert service.value("ca.crt") == trusted


def test_a_client_certificate_waits_for_its_key_and_the_old_key_stays_secret(service):
    old, (certificate, key) = service.value("certificate"), issued()
    replace(service, "password", "not valid yet")
    replace(service, "tls.crt", certificate)
    assert service.value("certificate") == old
    replace(service, "tls.key", key)
    assert [service.value(name) for name in ("certificate", "tls.key", "password")] == [
        f"{certificate}\n{key}",
        key,
        "old",
    ]
    assert old.splitlines()[-2] in logs.secrets_of({"redis": service})
