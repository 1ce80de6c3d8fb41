"""This machine's cores bear on a verdict only if servers run here."""

import pytest

from chaosblink.platforms.file import platform_file
from chaosblink.platforms.hosts.target import HostsTarget


@pytest.mark.parametrize(
    ("servers", "shares"), [("processes: {a: '127.0.0.1:7001'}", True), ("machines: [db.invalid]", False)]
)
def test_only_servers_on_this_machine_share_its_cores(tmp_path, servers, shares):
    file = tmp_path / "servers.yaml"
    file.write_text(f"redis: {{{servers}, unit: redis}}")
    assert HostsTarget.from_file(file, platform_file.read(file)).shares_cores() == shares
