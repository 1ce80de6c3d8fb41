"""Measures how often `conformance` is right: build a cluster, ask, kill its leader, and compare.

`python -m tests.accuracy.harness [PATTERN...]` runs the `CASES` of every cases_*.py here, and prints the table.
"""

import argparse
import importlib
import json
import random
import re
import subprocess
import tempfile
import traceback
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager
from pathlib import Path
from typing import Protocol

from tests.support.servers.outcome import Outcome
from tests.support.user_commands import CHAOSBLINK, written

SEED, SIDE_BY_SIDE = 1, 3
RIGHT, WARNED = "right", "right, with a warning"
FALSE_READY, FALSE_ALARM, WRONG_ANSWER, NOT_KNOWN = "false READY", "false alarm", "wrong answer", "not known"
NOT_BUILT = "not built"
SCORES = (RIGHT, WARNED, FALSE_READY, FALSE_ALARM, WRONG_ANSWER, NOT_KNOWN, NOT_BUILT)


class Cluster(Protocol):
    content: dict
    """The platform file."""

    def kill_leader(self) -> Outcome: ...


class Case(Protocol):
    product: str
    name: str
    sound: bool
    """Whether it has no mistake, so that anything but READY is a false alarm."""

    def running(self, folder: Path, chance: random.Random) -> AbstractContextManager[Cluster]:
        """Start the servers, with harmless settings that `chance` picks."""


def score(said, outcome, sound):
    """Compare conformance.json with what happened."""
    [forecast] = said["failovers"]
    went_well = outcome.successor and not outcome.harm
    if said["verdict"] == "READY" and not went_well:
        return FALSE_READY
    foresees_harm = any(rule["blocks"] for rule in said["rules"])
    if went_well and (foresees_harm or forecast["outcome"] != "works" or (sound and said["verdict"] != "READY")):
        return FALSE_ALARM
    if forecast["outcome"] != "works":
        return RIGHT if forecast["outcome"] == "fails" else NOT_KNOWN
    [named] = forecast["successors"]
    if outcome.successor not in named["names"] or (outcome.lost_writes and named["lossless"]):
        return WRONG_ANSWER
    if outcome.harm:
        return RIGHT if foresees_harm else WRONG_ANSWER
    return RIGHT if said["verdict"] == "READY" else WARNED


def ask(folder, content):
    """Return the command's output and its JSON."""
    words = [CHAOSBLINK, "conformance", "--platform", written(folder, content), "--output", folder / "answer"]
    done = subprocess.run(words, capture_output=True, text=True, check=False, timeout=300)
    assert (folder / "answer/conformance.json").exists(), done.stderr
    return done.stdout, json.loads((folder / "answer/conformance.json").read_text())


def title(case):
    return f"{case.product}: {case.name}"


def try_out(case, seed):
    """Print and return a case's score."""
    with tempfile.TemporaryDirectory(prefix="accuracy-") as folder:
        try:
            with case.running(Path(folder), random.Random(f"{seed} {title(case)}")) as cluster:
                output, said = ask(Path(folder), cluster.content)
                outcome = cluster.kill_leader()
            result = score(said, outcome, case.sound)
            broken = [rule["rule"] for rule in said["rules"] if rule["status"] != "pass"]
            details = f"{said['verdict']} {broken}: {said['answer']} {outcome}"
        except Exception:
            result, details, output = NOT_BUILT, "", traceback.format_exc()
        if result not in (RIGHT, WARNED):
            ends = {log.name: log.read_text(errors="replace")[-1200:] for log in sorted(Path(folder).glob("*.log"))}
            details += "".join([f"\n{output}", *(f"--- {name}\n{end}\n" for name, end in ends.items())])
    print(f"[{result}] {title(case)}: {details}", flush=True)
    return result


def cases(*patterns):
    """Return the cases whose file or title matches a pattern; all without one."""
    return [
        case
        for file in sorted(Path(__file__).parent.glob("cases_*.py"))
        for case in importlib.import_module(f"tests.accuracy.{file.stem}").CASES
        if re.search("|".join(patterns), f"{file.stem} {title(case)}")
    ]


def measure(chosen, seed=SEED, side_by_side=SIDE_BY_SIDE):
    """Print the table, and return the score of each case that was not right."""
    with ThreadPoolExecutor(side_by_side) as pool:
        scored = list(zip(chosen, pool.map(lambda case: try_out(case, seed), chosen), strict=True))
    columns = ("clusters", "sound", *SCORES)
    counts = Counter((case.product, key) for case, its in scored for key in ("clusters", case.sound and "sound", its))
    print(f"| seed {seed} | {' | '.join(columns)} |")
    for product in dict.fromkeys(case.product for case in chosen):
        print(f"| {product} | {' | '.join(str(counts[product, column]) for column in columns)} |")
    return {title(case): its for case, its in scored if its not in (RIGHT, WARNED)}


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("patterns", nargs="*")
    parser.add_argument("--seed", type=int, default=SEED)
    parser.add_argument("--side-by-side", type=int, default=SIDE_BY_SIDE)
    options = parser.parse_args()
    if not (selected := cases(*options.patterns)):
        parser.error("no case matches")
    raise SystemExit(bool(measure(selected, options.seed, options.side_by_side)))
