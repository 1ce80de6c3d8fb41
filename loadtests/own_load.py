"""Runs Locust for a user's own locustfile, with at most `--users` users whatever that file says.

If OWN_TRIAL names a file, the load ends after its first requests, and the file gets what was seen, as JSON.
"""

from __future__ import annotations

import copy
import json
import os
import re
import sys
import tempfile
import time
import traceback
from collections import Counter
from contextlib import chdir, suppress
from pathlib import Path
from typing import Any

import alone
import gevent
from locust import User, events

TRIAL_S, FIRST_SUCCESS_WITHIN_S = 3.0, 50.0
MOST_FAILURES = 5
"""Failures without any success that end a trial, because they could be wrong passwords."""
NAMES_ONLY = (ImportError, NameError, AttributeError, KeyError, FileNotFoundError)
"""Errors whose messages name what is missing. Any other message may contain a secret."""

LOCUSTFILE = Path(sys.argv[sys.argv.index("-f") + 1].partition(",")[0]).absolute()
USERS = int(sys.argv[sys.argv.index("--users") + 1])
seen: dict[str, Any] = {"succeeded": Counter(), "failed": {}, "failures": 0, "errors": []}
"""The result of a trial, which `chaosblink/runs/locustfiles.py` turns into advice."""


@events.init.add_listener
def _prepare(environment: Any, **_: Any) -> None:
    seen["shape"] = type(environment.shape_class).__name__ if environment.shape_class else ""
    environment.shape_class = None
    wanted = [each for each in environment.user_classes if each.fixed_count or each.weight]
    wanted.sort(key=lambda each: (not each.fixed_count, -each.weight))
    seen["left_out"] = [each.__name__ for each in wanted[USERS:]]
    seen["fixed_count"] = sum(each.fixed_count for each in wanted)
    environment.user_classes = wanted[:USERS]
    for each in wanted if len(wanted) > 1 else ():  # else the heaviest class could get every user
        each.weight, each.fixed_count = 1, 0
    _limit(environment.runner)
    if "OWN_TRIAL" in os.environ:
        _watch(environment)


def _limit(runner: Any) -> None:
    """Limit the users also if the file's own code asks the runner for more."""
    spawn = runner.spawn_users

    def at_most(counts: dict[str, int], wait: bool = False) -> Any:
        names = list(Counter(counts).elements())
        return spawn(Counter(names[: max(0, USERS - runner.user_count)]), wait)

    runner.spawn_users = at_most


def _watch(environment: Any) -> None:
    """Note each request and error, and end the load when the trial has an answer."""
    begun, decided = time.monotonic(), gevent.event.Event()
    for each in environment.user_classes:
        try:
            each(environment)
        except Exception as error:  # the user's code may raise anything
            seen["errors"].append(_described(error) if each.host else f"{each.__name__} has no host")

    @events.request.add_listener
    def note(name: str, exception: BaseException | None = None, response: Any = None, **_: Any) -> None:
        kind, status = re.sub(r"^\w+://[^/]*|[?#].*", "", str(name))[:80], getattr(response, "status_code", 0)
        if exception is None:
            seen["succeeded"][kind] += 1
        else:
            seen["failed"][kind] = f"status {status}" if status else type(exception).__name__
            seen["failures"] += 1
        if exception is None or seen["failures"] >= MOST_FAILURES:
            decided.set()
            gevent.sleep(0)

    @events.user_error.add_listener
    def note_error(exception: BaseException, **_: Any) -> None:
        seen["errors"] = [*seen["errors"][:9], _described(exception)]

    def end() -> None:
        while not decided.wait(TRIAL_S) and time.monotonic() - begun < FIRST_SUCCESS_WITHIN_S:
            if seen["errors"] or not environment.runner.user_count:
                break
        if seen["succeeded"]:
            gevent.sleep(TRIAL_S)
        users = [each.args[0] for each in environment.runner.user_greenlets if each.args]
        seen["users"], seen["think_s"] = len(users), max(map(_longest_pause, users), default=0)
        environment.runner.quit()

    gevent.spawn(end)


def _longest_pause(user: User) -> float:
    """Return the longest of some of a user's think times; copies are asked, because pacing keeps a state."""
    with suppress(Exception):  # the user's code may raise anything
        return float(max(copy.copy(user).wait_time() for _ in range(50)))
    return 0


def _described(error: BaseException) -> str:
    """Return an error's type and its last place in the user's files."""
    frames = [each for each in traceback.extract_tb(error.__traceback__) if LOCUSTFILE.parent in _parents(each)]
    what = f"{type(error).__name__}: {error}"[:200] if isinstance(error, NAMES_ONLY) else type(error).__name__
    if str(error).startswith("No tasks defined"):
        what = str(error).partition(". ")[0]
    if not frames:
        return what
    file = Path(frames[-1].filename)
    return f"{what}, in line {frames[-1].lineno}" + ("" if file == LOCUSTFILE else f" of {file.name}")


def _parents(frame: traceback.FrameSummary) -> list[Path]:
    return list(Path(frame.filename).parents)


def main() -> int:
    """Run in a folder that can be written to, and that shows the files beside the locustfile."""
    sys.path.remove(str(Path(__file__).parent))  # our modules must not hide the user's
    sys.path.insert(0, str(LOCUSTFILE.parent))
    with tempfile.TemporaryDirectory() as folder, chdir(folder):
        for each in LOCUSTFILE.parent.iterdir():
            Path(each.name).symlink_to(each)
        try:
            return alone.main()
        except Exception as error:  # the user's code may raise anything
            seen["errors"].append(_described(error))
            sys.exit(seen["errors"][-1])
        finally:
            if trial := os.environ.get("OWN_TRIAL"):
                Path(trial).write_text(json.dumps(seen), encoding="utf-8")


if __name__ == "__main__":
    sys.exit(main())
