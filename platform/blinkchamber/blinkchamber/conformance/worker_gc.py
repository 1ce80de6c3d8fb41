"""A pytest plugin that spares xdist's workers most garbage collections, which find little among their imports."""

from __future__ import annotations

import gc
import os

ALLOCATIONS_BETWEEN_COLLECTIONS = 100_000


def pytest_load_initial_conftests() -> None:
    """Collect less often, from before the suites' first import on."""
    if _is_worker():
        gc.set_threshold(ALLOCATIONS_BETWEEN_COLLECTIONS)


def pytest_sessionfinish() -> None:
    """Hide all objects from the collections with which pytest and Python end."""
    if _is_worker():
        gc.freeze()


def _is_worker() -> bool:
    return "PYTEST_XDIST_WORKER" in os.environ
