"""Vault's audit logs on a real server: there are two, neither holds a secret, and both are rotated."""

from __future__ import annotations

import os

import pytest

from blinkchamber.conformance.scratch import scratch_vaults
from chaosblink.waiting import until


@pytest.mark.long
def test_full_audit_logs_are_replaced_and_hold_no_secret() -> None:
    with scratch_vaults() as made:
        server = made.make("vault-0", seal_key=b"k" * 32).start()
        begun = server.ask("PUT", "sys/init", {"recovery_shares": 1, "recovery_threshold": 1})
        server.token = token = begun.json()["root_token"]
        logs = [(server.folder / "data" / name).resolve() for name in ("audit.log", "audit-spare.log")]
        assert not logs[1].is_relative_to(logs[0].parent)

        def audits(path: str) -> bool:
            written = server.ask("POST", path, {"value": "swordfish"}).status_code == 204
            return written and all(path in log.read_text() for log in logs)

        until(lambda: audits("cubbyhole/before"), 60, "both logs have a request")
        for log in logs:
            os.truncate(log, 65 << 20)
        until(lambda: all(log.exists() and log.stat().st_size < 1 << 20 for log in logs), 60, "both are rotated")
        until(lambda: audits("cubbyhole/after"), 60, "both new logs have a request")
        for log in logs:
            text = log.read_text() + log.with_suffix(".log.1").read_text()
            assert [word for word in ("cubbyhole/before", "swordfish", token) if word in text] == ["cubbyhole/before"]
            assert log.stat().st_mode & 0o777 == 0o600
        assert "cubbyhole/after" not in server.log
