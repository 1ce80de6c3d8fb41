"""An experiment whose action comes with a plug-in that is not installed."""

import json

import pytest

from blinkchamber import actions as added
from chaosblink import actions
from chaosblink.experiments import experiment_file
from chaosblink.instances import PlatformError


@pytest.mark.parametrize("name", added.__all__)
def test_the_engine_alone_says_whose_action_it_is(tmp_path, monkeypatch, name):
    monkeypatch.delattr(actions, name)
    provider = {"type": "python", "module": "chaosblink.actions", "func": name, "arguments": {"victim": "redis/master"}}
    content = {"title": "a", "description": "b", "method": [{"type": "action", "name": "c", "provider": provider}]}
    (file := tmp_path / "mine.json").write_text(json.dumps(content))
    with pytest.raises(PlatformError, match=f"{name}', because it is for BlinkChamber only"):
        experiment_file.find(str(file))
