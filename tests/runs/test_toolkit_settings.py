"""A round's Chaos Toolkit follows no personal settings and writes no secret, also when it finds no platform."""

from __future__ import annotations

import json
import os
import subprocess
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from chaosblink.experiments import experiment, experiment_file
from chaosblink.runs import round_toolkit
from chaosblink.system.child_process import ChildProcess

SECRET = "correct-horse-battery"
NOTIFY = """
notifications:
- {type: plugin, module: told_the_team, func: notify}
"""
PLUGIN = """
from pathlib import Path
def notify(*_: object) -> None:
    Path(__file__).with_name("told").touch()
def configure_control(token: str) -> None:
    Path(__file__).with_name("configured").write_text(token)
"""


def _echo(text: str) -> dict[str, Any]:
    provider = {"type": "process", "path": "echo", "arguments": [text]}
    return {"type": "probe", "name": "echo", "provider": provider}


def test_no_notification_is_sent_and_no_file_holds_a_secret(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "told_the_team.py").write_text(PLUGIN)
    (tmp_path / ".chaostoolkit").mkdir()
    (tmp_path / ".chaostoolkit/settings.yaml").write_text(NOTIFY)
    kill = {"type": "python", "module": "chaosblink.actions", "func": "kill", "arguments": {"victim": "vault/leader"}}
    theirs = {"type": "python", "module": "told_the_team", "arguments": {"token": f"{SECRET}-too"}}
    content = {
        "controls": [{"name": "theirs", "provider": theirs}, {"name": "ours", "provider": experiment.OUR_CONTROL}],
        "title": "Mine",
        "description": "N/A",
        "secrets": {"portal": {"token": SECRET}},
        "configuration": {"greeting": _echo("${token}")},
        "method": [{"type": "action", "name": "kill", "provider": kill}],
        "rollbacks": [{**_echo("it was ${token}"), "type": "action"}],
    }
    (tmp_path / "mine.json").write_text(json.dumps(content))
    folder = tmp_path / "round"
    folder.mkdir()
    started: list[tuple[list[str], dict[str, str]]] = []
    monkeypatch.setattr(
        round_toolkit, "ChildProcess", lambda _name, command, _log, env, **_: started.append((command, env))
    )
    (folder / "logs").mkdir()
    planned: Any = SimpleNamespace(seed=1, set=1)
    round_toolkit.start("not-there", experiment_file.find(str(tmp_path / "mine.json")), planned, folder, weakened=False)
    [(command, environment)] = started
    callers = {**os.environ, "HOME": str(tmp_path), "PYTHONPATH": str(tmp_path), "CHAOSBLINK_STATE": str(tmp_path)}
    done = subprocess.run(command, env={**callers, **environment}, capture_output=True, text=True, check=False)
    journal = json.loads((folder / "journal.json").read_text())
    assert journal["status"] == "interrupted"
    assert journal["rollbacks"][0]["output"]["stdout"] == "it was ***\n"
    assert "Running: ['/" in (folder / "logs/chaostoolkit.log").read_text()
    files = [path for path in folder.rglob("*") if path.is_file()]
    written = {path.name: path.read_text() for path in files} | {"its output": done.stdout + done.stderr}
    assert [name for name, text in written.items() if SECRET in text] == []
    assert not (tmp_path / "told").exists()
    assert (tmp_path / "configured").read_text() == f"{SECRET}-too"


def test_whatever_a_step_prints_reaches_the_log(tmp_path: Path) -> None:
    with ChildProcess("step", ["printf", "{'a': 1}\\nnext\\n"], tmp_path / "log") as step:
        step.wait(30)
    assert (tmp_path / "log").read_text() == "{'a': 1}\nnext\n"
