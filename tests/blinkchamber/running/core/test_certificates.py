"""Every certificate and the CA are replaced while the servers keep running."""

from __future__ import annotations

import pytest

from chaosblink.injection.driver import rollback
from chaosblink.injection.injection import inject
from chaosblink.platforms import open_target

pytestmark = pytest.mark.long


def test_another_ca_replaces_the_old_one_and_no_server_restarts(platform: str) -> None:
    target = open_target(platform)
    before = {instance.name: target.lifetime(instance) for instance in target.instances()}
    old = target.ca_file.read_text()
    effect = inject(target, "replace-ca", "certificates/any")
    assert rollback(target)
    assert {"edge-0", "vault-0"} <= set(effect.proof["shown_by"])
    assert old not in target.ca_file.read_text()
    assert {instance.name: target.lifetime(instance) for instance in target.instances()} == before
