"""A platform that does not come up is removed, but its logs stay."""

import tempfile
from pathlib import Path

import pytest

from blinkchamber.local import bring_up, start_order
from blinkchamber.local.layout import load_values
from blinkchamber.local.state_folder import platform_state_folder
from blinkchamber.local.target import LocalTarget
from chaosblink.waiting import until


def test_a_failed_up_says_where_its_logs_are(tmp_path, monkeypatch):
    def start_only_redis(target: LocalTarget, _progress):
        [server, *_] = target.instances("redis")
        target.start(server)
        until(lambda: target.log(server), 60, "it logs")
        raise start_order.StartFailed("redis did not come up", server.name, target.log(server))

    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    monkeypatch.setattr(bring_up, "start_servers", start_only_redis)
    with pytest.raises(start_order.StartFailed, match="did not come up; all logs are kept in") as raised:
        bring_up.up("failed-up", load_values(), "loopback", lambda _: None)
    kept = Path(str(raised.value).split()[-1])
    assert (kept / f"{raised.value.instance}.log").read_text()
    assert kept.stat().st_mode & 0o077 == 0
    assert not platform_state_folder("failed-up").exists()
