"""Finds the files that a user's own locustfile needs in a pod, and tries it for a few seconds before a run.

A run in a cluster gets only the files that we pack, so we follow the locustfile's imports and file names.

For the trial, Locust runs our wrapper `loadtests/own_load.py`, which writes what it saw as JSON. In that `trial`,
`succeeded` has a count and `failed` a reason for each request's name, and `errors` are the tasks' exceptions. `users`,
`left_out` (user classes), `shape`, `fixed_count` and `think_s` (the longest pause) describe the simulated users.
"""

from __future__ import annotations

import ast
import json
import os
import subprocess
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from chaosblink.clients import locust
from chaosblink.judgement.checkers.facts import join_names
from chaosblink.platforms.file.platform_file import Parts
from chaosblink.platforms.kubernetes.names import GRANTED_FILE, WITHOUT_RULES_FILE
from chaosblink.runs.background_clients import LOCUSTFILE
from chaosblink.system import text_files
from chaosblink.system.child_process import ChildProcess
from chaosblink.system.text_files import FileError

RESERVED_NAMES = ("platform", GRANTED_FILE, WITHOUT_RULES_FILE, LOCUSTFILE)
"""The names of the run's own files in its pod."""
ENDS_WITHIN_S = 90.0
"""Seconds after which a trial that has not ended counts as blocked."""
REMEDIES = {
    "has no host": "set `host` in that class; locust.conf and LOCUST_HOST are not read",
    "ModuleNotFoundError": "put the module beside the locustfile, or add its package to the suite's image",
    "FileNotFoundError": "put the file beside the locustfile, and write its name there in one piece",
    "KeyError": "if that is an environment variable, put its value into a file: the run's pod does not get yours",
}
"""What to do about an error of the user's code, by a text that it contains."""


def files_to_pack(platform: Path, parts: Parts) -> dict[str, bytes]:
    """Return the `with_dependencies` of the locustfile that a platform file names; empty if it names none."""
    return with_dependencies(platform.parent / parts.locustfile) if parts.locustfile else {}


def with_dependencies(locustfile: Path) -> dict[str, bytes]:
    """Return the locustfile and the neighbouring modules and data files that it uses, by their names in the run's pod.

    Raise FileError if a module is not valid Python.
    """
    folder = locustfile.parent
    contents = {LOCUSTFILE: text_files.read_text(locustfile).encode()}
    modules_to_scan = [locustfile]
    while modules_to_scan:
        for file in _files_used_by(modules_to_scan.pop(), folder):
            name = file.relative_to(folder).as_posix()
            if name.partition("/")[0] in RESERVED_NAMES:
                raise FileError(f"{file}: the run has a file of that name; rename it")
            if name not in contents:
                contents[name] = _content(file)
                if file.suffix == ".py":
                    modules_to_scan.append(file)
    return contents


def _content(file: Path) -> bytes:
    try:
        return file.read_bytes()
    except OSError as error:
        raise FileError(f"{file}, which the locustfile names, cannot be read: {error.strerror}") from None


def _files_used_by(source: Path, folder: Path) -> Iterator[Path]:
    """Yield the files below `folder` that a module imports or names in a string."""
    try:
        nodes = list(ast.walk(ast.parse(text_files.read_text(source), str(source))))
    except (SyntaxError, ValueError) as error:
        raise FileError(f"{source}, line {getattr(error, 'lineno', 1)}: {error.args[0]}; correct it") from None
    candidates: list[Path] = []
    for node in nodes:
        if isinstance(node, ast.Import):
            for alias in node.names:
                candidates += _module_files(folder, alias.name)
        elif isinstance(node, ast.ImportFrom) and node.level <= len(source.parents):
            start = source.parents[node.level - 1] if node.level else folder  # `level` counts the leading dots
            for alias in node.names:
                candidates += _module_files(start, f"{node.module or ''}.{alias.name}")
        elif text := _path_in(node):
            candidates += [folder / text, source.parent / text]
    for path in candidates:
        is_below_folder = path.is_relative_to(folder) and ".." not in path.relative_to(folder).parts
        if is_below_folder and os.path.isfile(path):  # noqa: PTH113 - Path.is_file raises an error for a long text
            yield path


def _module_files(start: Path, dotted: str) -> Iterator[Path]:
    """Yield the files that an import of `a.b` may read: a.py, a/__init__.py, a/b.py and a/b/__init__.py."""
    for part in filter(None, dotted.split(".")):
        start /= part
        yield from (start.with_name(f"{part}.py"), start / "__init__.py")


def _path_in(node: ast.AST) -> str:
    """Return the relative path in a string, or in an expression like `HERE / "data" / "users.csv"`; else empty."""
    if isinstance(node, ast.BinOp) and isinstance(node.op, ast.Div) and (last := _path_in(node.right)):
        return str(Path(_path_in(node.left), last))
    if isinstance(node, ast.Constant) and isinstance(node.value, str) and not node.value.startswith("/"):
        return node.value
    return ""


def trial_problems(locustfile: Path, bound_s: float, progress: Callable[[str], None]) -> list[str]:
    """Try the locustfile. Return a line if it is unusable; otherwise print what the user should know.

    `bound_s` is the shortest outage that the run must be able to notice.
    """
    with tempfile.TemporaryDirectory() as folder:
        result = Path(folder, "seen.json")
        log = Path(folder, "log")
        with ChildProcess("your locustfile", locust.users_command(locustfile), log, {"OWN_TRIAL": str(result)}) as load:
            try:
                load.wait(ENDS_WITHIN_S)
            except subprocess.TimeoutExpired:
                return [f"locustfile: it blocks Locust for {ENDS_WITHIN_S:g} s; run it with `locust` to see why"]
        trial = json.loads(result.read_text()) if result.exists() else {}
        if "No User class found" in log.read_text(errors="replace"):
            return ["locustfile: it has no user class; add one that inherits from HttpUser"]
    if problem := _why_unusable(trial):
        return [f"locustfile: {problem}"]
    progress(f"locustfile: {sum(trial['succeeded'].values())} requests succeeded")
    for note in _warnings(trial, bound_s):
        progress(f"warning: locustfile: {note}")
    return []


def _why_unusable(trial: dict[str, Any]) -> str:
    """Return why a trial shows the locustfile to be unusable, or "". `trial` is empty if Locust wrote no result."""
    if trial.get("errors") and not (trial["succeeded"] and trial.get("users")):
        error = trial["errors"][0]
        return "; ".join([error, *(remedy for text, remedy in REMEDIES.items() if text in error)])
    if trial.get("failed") and not trial["succeeded"]:
        return f"every request failed: {_never_succeeded(trial)}"
    if not trial.get("users"):
        return "Locust or its users stop by themselves; they must go on until the run ends them"
    return "" if trial["succeeded"] else "it made no request that Locust counts; use self.client in a task"


def _never_succeeded(trial: dict[str, Any]) -> str:
    """Return the requests that never succeeded, each with its reason."""
    return join_names([f"{name!a} ({why})" for name, why in trial["failed"].items() if name not in trial["succeeded"]])


def _warnings(trial: dict[str, Any], bound_s: float) -> Iterator[str]:
    users = f"a run has {locust.DEFAULT_USERS} users"
    if trial["shape"]:
        yield f"the load shape {trial['shape']} is ignored, because {users}"
    if trial["fixed_count"] > locust.DEFAULT_USERS:
        yield f"fixed_count asks for {trial['fixed_count']} users, but {users}"
    if trial["left_out"]:
        yield f"{join_names(trial['left_out'])} will not run, because {users}; move the tasks into another class"
    if failed := _never_succeeded(trial):
        yield f"these requests fail without a fault: {failed}"
    if trial["errors"]:
        yield f"a task fails without a fault: {trial['errors'][0]}"
    if trial["think_s"] >= bound_s:
        yield f"users pause for up to {trial['think_s']:.0f} s and may miss an outage of {bound_s:g} s; lower wait_time"
    if not trial["think_s"]:
        yield "users send requests without a pause; set wait_time unless you want that load"
