"""How `describe` recognizes a container without labels."""

import pytest

from chaosblink.components import SERVER_CLASSES
from chaosblink.components.installers import UNKNOWN_INSTALLER
from chaosblink.discovery.recognition import server_kind


@pytest.mark.parametrize(
    ("image", "command", "ports", "kind"),
    [
        ("registry.test/library/postgres:17", "postgres", [5432], "postgresql"),
        ("localhost/shop_db", "/usr/bin/patroni /etc/patroni.yml", [], "postgresql"),
        ("redis:7", "redis-server /etc/redis.conf", [6379], "redis"),
        ("redis:7", "redis-server /etc/sentinel.conf --sentinel", [6379], "sentinel"),
        ("bitnami/redis-sentinel@sha256:0", "run.sh", [26379], "sentinel"),
        ("hashicorp/vault", "server", [], "vault"),
        ("own", "start", [8200], "vault"),
        ("haproxy:3", "haproxy", [5432], ""),
        ("nginx", "nginx", [8080], ""),
    ],
)
def test_a_container_is_known_by_its_command_image_or_port(image, command, ports, kind):
    assert server_kind(image, command, ports) == kind


def test_patroni_is_known_by_its_variables_and_needs_longer():
    known = SERVER_CLASSES["postgresql"].signs()
    assert known.installer_of("own", "start", ["PATRONI_SCOPE"]).failover_wait_s == 30
    assert known.installer_of("postgres", "postgres", ["POSTGRES_DB"]) is UNKNOWN_INSTALLER
