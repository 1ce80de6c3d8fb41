"""A program that is forked behaves as one that was started, and costs a fraction."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from chaosblink.system import plugins
from chaosblink.system.forked import Forked
from chaosblink.waiting import until

PROGRAM = """
import os, sys
print(sys.argv[1:], os.environ.get("WORD"), os.getsid(0) == os.getpid(), flush=True)
print("an error", file=sys.stderr)
sys.stdin.read()
sys.exit(7)
"""


@pytest.fixture
def program(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> str:
    (tmp_path / "forked_program.py").write_text(PROGRAM)
    monkeypatch.syspath_prepend(tmp_path)
    return "forked_program"


def test_it_gets_arguments_environment_and_streams(program: str, tmp_path: Path) -> None:
    with (tmp_path / "log").open("wb") as log:
        forked = Forked(program, ["a", "b c"], log, {"WORD": "said"})
    assert forked.stdout.readline() == b"['a', 'b c'] said True\n"
    assert forked.poll() is None
    with pytest.raises(subprocess.TimeoutExpired):
        forked.wait(0.1)
    forked.stdin.close()
    assert forked.wait(20) == 7
    assert (tmp_path / "log").read_text() == "an error\n"


def test_a_signal_ends_it(program: str, tmp_path: Path) -> None:
    with (tmp_path / "log").open("wb") as log:
        forked = Forked(program, [], log, {})
    forked.stdout.readline()
    forked.send_signal(signal.SIGTERM)
    assert forked.wait(20) == -signal.SIGTERM


def test_it_does_not_outlive_its_run_even_if_it_ignores_its_input(tmp_path: Path) -> None:
    (tmp_path / "forked_program.py").write_text("import time; print(flush=True); time.sleep(30)")
    run = f"""
import os, sys
from pathlib import Path
from chaosblink.system.forked import Forked
if __name__ == "__main__":
    sys.path.insert(0, {str(tmp_path)!r})
    forked = Forked("forked_program", [], Path(os.devnull).open("wb"), {{}})
    forked.stdout.readline()
    os.write(1, str(forked._process.pid).encode())
    os.kill(os.getpid(), 9)
"""
    (tmp_path / "run.py").write_text(run)
    with (tmp_path / "pid").open("w") as output:  # with a pipe, this would wait for the fork server too
        assert subprocess.call([sys.executable, tmp_path / "run.py"], stdout=output) == -signal.SIGKILL
    pid = int((tmp_path / "pid").read_text())
    until(lambda: not os.path.exists(f"/proc/{pid}/exe"), 10, "the kernel ends it", every=0.05)  # noqa: PTH110


def test_neither_a_long_tmpdir_nor_the_files_of_the_current_folder_matter(tmp_path: Path) -> None:
    (long := tmp_path / ("x" * 100)).mkdir()
    (tmp_path / "secrets.py").write_text("raise SystemExit('a file of the user')")
    code = (
        "import sys; from chaosblink.system import forked; forked.LIBRARIES = ('secrets',);"
        "print(forked.Forked('platform', [], sys.stderr.buffer, {}).stdout.read())"
    )
    variables = {**os.environ, "TMPDIR": str(long)}
    assert b"Linux" in subprocess.check_output([sys.executable, "-P", "-c", code], cwd=tmp_path, env=variables)


def test_every_preloaded_module_exists() -> None:
    """The fork server ignores a module that it cannot import, and each program would silently start slower."""
    assert "round" in plugins.load_all("preload")
