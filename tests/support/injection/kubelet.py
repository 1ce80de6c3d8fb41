"""A thread that plays the kubelet of one pod."""

from __future__ import annotations

import threading
from collections.abc import Iterator
from typing import Any

import pytest

POD = "postgresql-0"


class Kubelet:
    """Restarts a pod's dead server as soon as it can make the container's log folder."""

    def __init__(self, pods: Any) -> None:
        self.asked, self.failures, self.restarted = pods.add(POD), 0, False
        self._pods, self._server, self._folder = pods, pods.boxes[-2], pods.logs(POD)
        self._stopped, self.thread = threading.Event(), threading.Thread(target=self.run)

    def stop(self) -> None:
        self._stopped.set()
        self.thread.join()

    def run(self) -> None:
        while not self.restarted and not self._stopped.wait(0.01):
            if self._server.poll() is None:
                continue
            try:
                self._folder.mkdir(exist_ok=True)
            except FileExistsError:
                self.failures += 1
            else:
                self.restarted = True
                self._pods.run(self.asked["uid"], "f" * 64, ["sleep", "600"])


@pytest.fixture
def kubelet(pods: Any) -> Iterator[Kubelet]:
    made = Kubelet(pods)
    made.thread.start()
    yield made
    made.stop()
