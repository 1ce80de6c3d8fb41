"""Starts a declared PostgreSQL cluster for the test of a fix."""

import random
import tempfile
from contextlib import contextmanager
from pathlib import Path


@contextmanager
def running(case):
    with tempfile.TemporaryDirectory() as folder, case.running(Path(folder), random.Random(1)) as cluster:
        yield cluster
