"""ZITADEL's own Python SDK (PyPI `zitadel-client`), imported when a test first uses it.

Its import takes four seconds of CPU, which pytest processes that only collect these suites should not need.
"""

from __future__ import annotations

import importlib
from types import ModuleType
from typing import Any


def load() -> ModuleType:
    """Import the SDK."""
    return importlib.import_module("zitadel_client")


def __getattr__(name: str) -> Any:
    """Return the SDK's attribute (PEP 562), except those that pytest queries on every object."""
    if name.startswith("__"):
        raise AttributeError(name)
    return getattr(load(), name)
