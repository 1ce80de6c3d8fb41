"""Vault's set-up runs beside the start of other servers; a small script stands in for it here."""

from __future__ import annotations

from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from blinkchamber.local import start_order
from blinkchamber.locations import CHART

WRITE_ROLES = """
echo role >"$SETUP_DIR/zitadel-role-id"; echo secret >"$SETUP_DIR/zitadel-secret-id"
echo "setup.sh: the roles are written"
"""


@pytest.fixture
def target(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Any:
    """A platform's folder with one instance of each component."""
    for folder in ("secrets", "logs", "files/vault", "instances/identity-0/secrets"):
        (tmp_path / folder).mkdir(parents=True)
    monkeypatch.setattr(start_order, "start_script_variables", lambda *_: {"PATH": "/usr/bin:/bin"})
    monkeypatch.setattr(start_order, "system_user_of", lambda _: "")
    return SimpleNamespace(state=tmp_path, layout=None, instances=lambda name: [SimpleNamespace(name=f"{name}-0")])


def write_set_up(target: Any, commands: str) -> None:
    script = target.state / "files/vault/setup.sh"
    script.write_text(f"#!/bin/sh\n{commands}\n")
    script.chmod(0o755)


def test_the_real_set_up_says_when_the_roles_are_written() -> None:
    assert f'say "{start_order.ROLES_WRITTEN.strip()}"' in (CHART / "files/vault/setup.sh").read_text()


def test_identity_gets_its_approle_early_and_an_interrupt_ends_the_set_up(target: Any) -> None:
    write_set_up(target, f"{WRITE_ROLES} sleep 600")
    with pytest.raises(KeyboardInterrupt), start_order._setting_up_vault(target) as set_up:  # noqa: PT012
        start_order._hand_out_approle(target, set_up)
        assert set_up.poll() is None
        raise KeyboardInterrupt
    assert set_up.poll() is not None
    assert (target.state / "instances/identity-0/secrets/approle-secret-id").read_text() == "secret\n"


@pytest.mark.parametrize("before", ["", f"{WRITE_ROLES} sleep 0.3"], ids=["before the roles", "after the roles"])
def test_a_failed_set_up_ends_the_start_with_its_log(target: Any, before: str) -> None:
    write_set_up(target, f"{before}\necho no voters; exit 1")
    with pytest.raises(start_order.StartFailed, match="vault set-up failed") as raised:
        start_order.set_up_vault(target)
    assert raised.value.log_tail.endswith("no voters")
