"""Runs pytest in a user's project."""

import os
import signal
import subprocess
import sys
from contextlib import contextmanager

import psutil

PYTHON = os.environ.get("PROJECT_PYTHON", sys.executable)
"""The Python of the user's project; name another to try pytest-chaosblink there."""


@contextmanager
def session(file, tests, *options):
    file.with_name("test_it.py").write_text(tests)
    words = [PYTHON, "-m", "pytest", f"--chaos-platform={file.name}", "-ra", *options]
    before = signal.signal(signal.SIGINT, signal.default_int_handler)  # a background job would hand on SIG_IGN
    with psutil.Popen(words, cwd=file.parent, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as process:
        signal.signal(signal.SIGINT, before)
        try:
            yield process
        finally:
            if process.poll() is None:
                process.kill()
