"""The rule about certificates on a PostgreSQL server, which begins TLS in its own way, and on its CA."""

import datetime
import shutil

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from chaosblink.system.certificates import private_pem, unsigned_certificate
from tests.support.rule_checks import Rules
from tests.support.servers.patroni_servers import MISSING
from tests.support.servers.postgresql_servers import on_loopback

pytestmark = [pytest.mark.long, pytest.mark.skipif("postgres" in MISSING, reason="needs PostgreSQL")]
KEYS = {name: ec.generate_private_key(ec.SECP256R1()) for name in ("ca", "server")}


def issue(folder, name, minutes):
    """Write a certificate that is an hour old, and has so many minutes left."""
    names = (x509.Name.from_rfc4514_string(f"CN={each}") for each in (name, "ca"))
    made = unsigned_certificate(*names, KEYS[name], datetime.timedelta(minutes=minutes))
    signed = made.add_extension(x509.BasicConstraints(name == "ca", None), True).sign(KEYS["ca"], hashes.SHA256())
    (folder / f"{name}.crt").write_bytes(signed.public_bytes(serialization.Encoding.PEM))


def test_the_rule_objects_until_the_certificate_and_its_ca_are_renewed(tmp_path):
    with on_loopback(1) as servers:
        data = servers.folder / "db1"
        (key := data / "server.key").touch(0o600)
        key.write_bytes(private_pem(KEYS["server"]))
        shutil.chown(key, data.owner())
        issue(data, "server", 5)
        issue(tmp_path, "ca", 1440)
        servers.set("db1", "ssl", "on")
        account = servers.entry["account"] | {"ca.crt": f"file:{tmp_path}/ca.crt"}
        rules = Rules(tmp_path, {"postgresql": servers.entry | {"account": account}})
        with rules.until_fixed("postgresql-certificate", "the certificate of db1 expires"):
            issue(data, "server", 1440)
            servers.sql("db1", rules.results()["postgresql-certificate"].fix.split("`")[1])
        issue(tmp_path, "ca", 5)
        with rules.until_fixed("postgresql-certificate", "the CA's certificate expires"):
            issue(tmp_path, "ca", 1440)
