"""A script that pauses on a busy machine still reacts to signals, such as the request to hand over."""

from __future__ import annotations

import os
import re
import subprocess

import pytest

from blinkchamber.locations import CHART

TIMED_READ = re.compile(r"(?<!\()\bread (?:-\w+ )*-\w*t (?![1-9])")
"""A `read` outside a subshell, with a timeout that may be less than a second."""


@pytest.mark.parametrize("component", ["postgresql", "pgpool"])
def test_signals_arrive_after_a_pause_that_was_over_before_it_began(component: str, tmp_path) -> None:
    script = f"""
        set -euo pipefail; source {CHART}/files/{component}/settings.sh
        blocked() {{ while read -r key mask; do [[ $key != SigBlk: ]] || echo "$mask"; done </proc/$$/status; }}
        trap 'echo USR1' USR1; trap 'echo TERM' TERM
        blocked
        for _ in {{1..100}}; do pause 0.000001; done
        blocked; kill -USR1 $$; kill -TERM $$
    """
    name = f"{component}-0"
    environment = {"INSTANCE": name, "ADDRESS": "127.0.0.1", "PEERS": f"{name}=127.0.0.1", "DATA": str(tmp_path)}
    environment |= {"PATH": os.environ["PATH"], "FILES": str(tmp_path), "SECRETS": str(tmp_path)}
    said = subprocess.check_output(["bash", "-c", script], env=environment, timeout=30, text=True)
    before, after, *signals = said.split()
    assert (after, signals) == (before, ["USR1", "TERM"])


def test_every_short_timed_read_is_in_a_subshell() -> None:
    assert not [script for script in CHART.glob("files/**/*.sh") if TIMED_READ.search(script.read_text())]
