"""What is known of each server without asking it."""

from __future__ import annotations

import subprocess
import sys

from blinkchamber.components import COMPONENT_CLASSES
from chaosblink import components
from chaosblink.history import STORE_BEHIND_COMPONENT

LIBRARIES = ("aiohttp", "httpx", "hvac", "kubernetes", "psycopg", "redis", "requests")


def test_facts_are_read_where_no_client_library_is_installed() -> None:
    tries = f"import sys; sys.modules.update(dict.fromkeys({LIBRARIES})); import chaosblink.components"
    done = subprocess.run([sys.executable, "-c", tries], capture_output=True, text=True, check=False)
    assert not done.returncode, done.stderr


def test_no_two_groups_of_instances_share_a_name_or_an_address() -> None:
    groups = [group for kind in COMPONENT_CLASSES.values() for group in kind.groups]
    assert len({group.stem for group in groups}) == len(groups)
    chosen = [group.first_octet for group in groups if group.first_octet]
    assert len(set(chosen)) == len(chosen)


def test_the_selectors_know_exactly_the_leading_roles() -> None:
    assert {"leader", "primary", "master"} == components.LEADER_ROLES


def test_components_name_the_same_stores_behind_them_as_earlier_rounds_assume() -> None:
    assert {name: components.store_served_by(name) for name in STORE_BEHIND_COMPONENT} == STORE_BEHIND_COMPONENT
    assert [components.store_served_by(name) for name in ("vault", "node")] == ["vault", "node"]
