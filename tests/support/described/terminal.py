"""A user's terminal with the test cluster as the context `mine`."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from blinkchamber.chart import chart_names
from chaosblink.platforms.kubernetes import names
from chaosblink.system.locations import RUNS_FOLDER
from tests.support.described import cluster
from tests.support.described.cluster import call, kubectl
from tests.support.described.guide import ROOT

NODE = f"{cluster.NAME}-control-plane"


@pytest.fixture(scope="module")
def mine(tmp_path_factory: pytest.TempPathFactory, request: pytest.FixtureRequest) -> Iterator[Path]:
    """An empty cluster, and an empty folder as the current one; a module may set ONE_NODE to False."""
    folder = tmp_path_factory.mktemp("mine")
    with pytest.MonkeyPatch.context() as patch:
        patch.chdir(folder)
        patch.setenv("KUBECONFIG", str(folder / "kubeconfig"))
        patch.setenv("PATH", f"{Path(sys.executable).parent}:{chart_names.kind_cache() / 'bin'}", prepend=":")
        try:
            cluster.create(getattr(request.module, "ONE_NODE", True))
            yield folder
        finally:
            delete()


def delete() -> None:
    call(ROOT / "scripts/delete-kind-cluster.sh", "--name", cluster.NAME)


def typed(line: str, *codes: int, answer: str = "") -> str:
    """Run a line in a shell whose terminal answers a question; it must end with one of the codes, or 0."""
    env = os.environ | {"NODE": NODE, "IMAGE": cluster.images()["suite"]}
    ours, theirs = os.openpty()
    with os.fdopen(ours, "w") as keyboard, os.fdopen(theirs) as terminal:
        print(answer, file=keyboard, flush=True)
        done = subprocess.run(line, shell=True, stdin=terminal, env=env, capture_output=True, text=True, timeout=3000)
    print(f"$ {line}\n{done.stdout}{done.stderr}")
    assert done.returncode in (codes or (0,))
    return done.stdout + done.stderr


def allow(file: str, *also: str, node: str = NODE) -> None:
    kubectl("default", "label", "--overwrite", "node", node, f"{names.SUITE_NODE_LABEL}=true")
    typed(
        f"chaosblink allow --context mine --platform {file} --image $IMAGE --yes"
        + "".join(f" --also {a}" for a in also)
    )


class Run:
    """One round of each experiment. Whatever the platform did, every fault must be proven and undone."""

    def __init__(self, file: str, words: str) -> None:
        self.said = typed(f"chaosblink run --context mine --platform {file} --rounds 1 --slow-machine {words}", 0, 1)
        self.folder = max(RUNS_FOLDER.glob("*-described"))
        self._verdicts = json.loads((self.folder / "verdicts.json").read_text())
        self.page = (self.folder / "index.html").read_text()
        assert {each["verdict"] for each in self._verdicts if each["promise"].startswith("fault-")} == {"pass"}

    def of(self, experiment: str, promise: str) -> dict[str, Any]:
        """Return the verdict on the only promise whose id contains this text."""
        [found] = [each for each in self._verdicts if each["experiment"] == experiment and promise in each["promise"]]
        return found

    def lost(self, experiment: str) -> int:
        """Return the number of acknowledged writes that are gone; the data must have been read."""
        verdict = self.of(experiment, "loses-nothing" if experiment == "storm" else "nothing-acknowledged-is-lost")
        assert verdict["verdict"] in ("pass", "fail"), verdict["why"]
        return verdict["measured"]["max"]
