"""The engine's retired names work with a warning, and no run loads their code."""

from __future__ import annotations

import importlib
import pkgutil
import subprocess
import sys
import time
from types import SimpleNamespace

import pytest

from chaosblink._old_names import MODULES, NAMES
from chaosblink.history import MACHINE, Event, write_lines
from chaosblink.runs import rates
from chaosblink.runs.streams import Streams

pytestmark = pytest.mark.old_names


@pytest.mark.parametrize("module", NAMES)
def test_every_name_resolves_with_a_warning(module):
    for name in NAMES[module][1].split():
        with pytest.warns(DeprecationWarning, match=f"{name} is retired"):
            assert pkgutil.resolve_name(f"{module}:{name}")


@pytest.mark.parametrize("module", MODULES)
def test_every_module_imports_with_a_warning(module, monkeypatch):
    monkeypatch.delitem(sys.modules, module, raising=False)
    with pytest.warns(DeprecationWarning, match=f"{module} is retired"):
        assert importlib.import_module(module).__name__.startswith("chaosblink._retired.")


def test_a_program_can_still_lower_the_rates_of_a_slow_machine(tmp_path):
    experiment = SimpleNamespace(component="vault", name="kill")
    streams = Streams(experiment, tmp_path, experiment)
    assert not streams.follow_machine("at first")
    (tmp_path / "kill/streams-1").mkdir(parents=True)
    samples = [Event(time.monotonic_ns() + at * 10**9, MACHINE, {"work_us": 10**6}) for at in range(-20, 0)]
    write_lines(tmp_path / "kill/streams-1/timeline.jsonl", samples)
    assert streams.follow_machine("after round 1")
    assert rates.of_run(tmp_path).pace >= rates.QUARTER


def test_a_run_does_not_import_them():
    program = "import sys, chaosblink.runs.run; sys.exit('chaosblink._retired' in sys.modules)"
    assert subprocess.run([sys.executable, "-c", program]).returncode == 0
