"""The control adds a steady state, says what is not steady, and keeps secrets out of log and journal."""

from __future__ import annotations

import logging
import threading
from typing import Any

import pytest
from chaoslib.exceptions import InterruptExecution
from chaoslib.experiment import ensure_experiment_is_valid

from chaosblink import controls
from chaosblink.experiments import journal_redaction


def test_a_platform_out_of_its_steady_state_is_refused_for_the_probe_that_failed(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(controls, "_method_begun", threading.Event())  # another test may have begun one
    met = {"vault is redundant": True, "a login succeeds": False}
    probes = [{"activity": {"name": name}, "tolerance_met": good} for name, good in met.items()]
    with pytest.raises(InterruptExecution, match=r"failed: a login succeeds; \d+ processes shared \d+ cores"):
        controls.after_hypothesis_control({"title": "All is well"}, {"steady_state_met": False, "probes": probes})


def test_it_says_what_is_not_steady(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(controls, "_method_begun", threading.Event())
    probe = {"activity": {"name": "all is well"}, "output": "vault is not redundant: vault-1 is down"}
    with pytest.raises(InterruptExecution, match=r"failed: all is well \(vault is not redundant: vault-1 is down\);"):
        controls.after_hypothesis_control({"title": "x"}, {"steady_state_met": False, "probes": [probe]})


def test_a_file_without_a_steady_state_gets_that_of_its_first_component() -> None:
    experiment: dict[str, Any] = {"title": "x", "tags": ["default", "redis", "sentinel"], "method": []}
    controls.configure_control(experiment)
    ensure_experiment_is_valid({**experiment, "description": "x"})
    [probe] = experiment["steady-state-hypothesis"]["probes"]
    assert probe["provider"]["arguments"] == {"components": ["redis"]}


@pytest.mark.parametrize("content", [{"steady-state-hypothesis": {"title": "mine", "probes": []}}, {"tags": ["mine"]}])
def test_nothing_is_added_to_a_steady_state_or_without_a_component(content: dict[str, Any]) -> None:
    experiment = {"tags": ["vault"], **content}
    controls.configure_control(experiment)
    assert experiment == {"tags": ["vault"], **content}


def test_no_secret_reaches_log_or_journal(monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture) -> None:
    monkeypatch.setattr(journal_redaction, "_secrets", set())
    monkeypatch.setattr(controls, "_holds_platform", threading.Event())
    controls.configure_control({}, {"portal": {"token": "correct-horse", "more": {"key": "correct-horse-battery"}}})
    monkeypatch.setattr(controls.logger, "propagate", True)
    with caplog.at_level(logging.DEBUG, "chaostoolkit"):
        controls.logger.debug("Running: %s", ["curl", "correct-horse-battery"])
        try:
            raise ValueError("correct-horse")
        except ValueError:
            controls.logger.debug("Activity failed", exc_info=True)
    assert "correct" not in caplog.text
    assert "Running: ['curl', '***']" in caplog.text
    journal = {"status": "completed", "run": [{"output": {"stdout": "it is correct-horse", "status": 0}}]}
    controls.after_experiment_control({"title": "x"}, journal)
    assert journal == {"status": "completed", "run": [{"output": {"stdout": "it is ***", "status": 0}}]}
