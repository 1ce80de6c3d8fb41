"""How many worker pods a run gets, and that none is left behind."""

from unittest.mock import Mock

import pytest

from blinkchamber.load import run_workers
from chaosblink.platforms import PlatformError


@pytest.mark.parametrize(
    ("command", "workers", "pods"),
    [
        ("run", "3", 0),
        ("run --load 300", 0, 0),
        ("run --load 301", 0, 2),
        ("run --load 900", 1, 0),
        ("run --load 50%", 0, 0),
        ("run --load 50%", "3", 3),
        ("run --find-load", 2, 2),
    ],
)
def test_only_a_load_beyond_one_process_gets_pods(command, workers, pods):
    assert run_workers.worker_count(command.split(), {"rates": {"workers": workers}}) == pods


def test_workers_are_removed_and_a_run_without_them_is_stopped(monkeypatch):
    run, worker = Mock(), Mock()
    monkeypatch.setattr(run_workers, "ReleaseJob", Mock(return_value=worker))
    with run_workers.worker_pods_beside(None, run, 2, ""):
        assert not worker.remove.called
    assert (worker.remove.call_count, run.stop.call_count) == (2, 0)

    worker.address.side_effect = PlatformError("no room")
    with pytest.raises(PlatformError), run_workers.worker_pods_beside(None, run, 2, ""):
        pytest.fail("the run went on")
    assert (worker.remove.call_count, run.stop.call_count) == (3, 1)


@pytest.mark.parametrize("pods", [[], [{"status": {"phase": "Failed"}}]])
def test_a_worker_ends_with_its_run(pods):
    api = Mock(**{"pods.side_effect": [[{"status": {"phase": "Pending"}}], pods]})
    run_workers.serve_as_worker(api, None, "chaosblink-run")
    assert api.pods.call_count == 2
