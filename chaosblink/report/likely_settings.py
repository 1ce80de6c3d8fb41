"""Names the setting that probably broke a promise, where the run's evidence supports it."""

from __future__ import annotations

from typing import Any

from chaosblink import components
from chaosblink.components.advice import Failure
from chaosblink.instances import PlatformError


def sentences(settings: Any, verdicts: list[dict[str, Any]]) -> list[str]:
    """Return a sentence for each setting that explains a failure; `settings` is that key of run.json."""
    if not isinstance(settings, dict):
        return []
    failed = [row for row in verdicts if row["verdict"] == "fail"]
    return list(dict.fromkeys(sentence for row in failed for sentence in _explained(row, settings)))


def _explained(row: dict[str, Any], settings: dict[str, Any]) -> list[str]:
    kind = row["experiment"].partition("-")[0]
    if not isinstance(settings.get(kind), dict):
        return []
    try:
        advice = components.KNOWN[kind].advice()
    except (KeyError, PlatformError):  # a report is also written where the store's package is absent
        return []
    failure = Failure(row["promise"], row["why"], row["measured"], row.get("bound"))
    return list(advice.likely_settings(settings[kind], failure))
