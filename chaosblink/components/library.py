"""Imports a product's client library on first use, because a report must also work where none is installed."""

from __future__ import annotations

import importlib
from typing import Any


class Library:
    """A stand-in for a module: after `driver = Library("driver")`, the first use of `driver.connect` imports it."""

    def __init__(self, name: str) -> None:
        self._name = name

    def __getattr__(self, attribute: str) -> Any:
        return getattr(importlib.import_module(self._name), attribute)
