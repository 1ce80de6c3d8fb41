"""The fixture without the engine: how it finds `chaosblink`, and what it says if it cannot use it."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

import chaosblink
from tests.support.engine_tests import imported

TESTS = """
import sys, pytest

sys.modules["chaosblink"] = None

@pytest.fixture
def chaos(chaos):
    return chaos

@pytest.fixture
def kill(chaos):
    return lambda: chaos.run("redis-master-kill")

def test_with_a_fault(kill):
    kill()

def test_without():
    pass
"""


@pytest.fixture
def project(tmp_path):
    """Return what runs pytest with a copy of the plugin, and with a shell script as `chaosblink`."""
    engine, programs = Path(chaosblink.__file__).parent, tmp_path / ".local/bin"
    shutil.copytree(engine / "testing", tmp_path / "copied/testing")
    shutil.copy(engine / "pytest_plugin.py", tmp_path / "copied")
    (tmp_path / "test_it.py").write_text(TESTS)

    def run(*options, script=""):
        if script:
            programs.mkdir(parents=True)
            (programs / "chaosblink").write_text(script if script.startswith("#!") else f"#!/bin/sh\n{script}\n")
            (programs / "chaosblink").chmod(0o755)
        words = [sys.executable, "-m", "pytest", "-q", "--strict-markers", "-p", "copied.pytest_plugin", *options]
        variables = {"HOME": str(tmp_path), "PATH": os.devnull, "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
        done = subprocess.run(words, cwd=tmp_path, env=variables, capture_output=True, text=True, timeout=200)
        return done.returncode, done.stdout + done.stderr

    return run


def test_the_marker_leaves_out_tests_with_faults(project):
    code, said = project("-m", "not chaos")
    assert (code, "1 passed, 1 deselected" in said) == (0, True), said


@pytest.mark.parametrize(
    ("script", "words"),
    [
        ("", "is not installed: in a checkout of BlinkChaos, run `pipx install"),
        ("#!/removed/python", "cannot be started: in a checkout"),
        ("echo Error: No such option: --result; exit 2", "is too old, version 0.4.0 is needed: in a checkout"),
        ("""echo '{"format": 2}' >"${2#*=}" """, "pip install --upgrade ./pytest-chaosblink"),
        ("echo 'name them with --platform FILE; go'; exit 2", '--chaos-platform FILE; go; -m "not chaos"'),
    ],
    ids=["missing", "damaged", "older", "newer", "no platform"],
)
def test_one_line_says_what_to_type(project, script, words):
    code, said = project(script=script)
    assert (code, words in said, "1 failed, 1 passed" in said) == (2, True, True), said


def test_a_wrong_option_gets_its_message_under_xdist(project):
    code, said = project("-p", "xdist.plugin", "-n1", "--chaos-options=--confirm")
    assert (code, "tests cannot use --confirm" in said, "crashed" in said) == (2, True, False), said


def test_the_plugin_imports_nothing_but_pytest():
    engine = Path(chaosblink.__file__).parent
    files = [engine / "pytest_plugin.py", *engine.glob("testing/*.py")]
    modules = {name.partition(".")[0] for file in files for name in imported(file)}
    assert modules - sys.stdlib_module_names == {"pytest", "chaosblink"}  # the other tests hide the engine
