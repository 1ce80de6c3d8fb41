"""The rates at which a run's clients used the platform, as run.json records them."""

from __future__ import annotations

from typing import Any

from chaosblink.judgement.recorded_run import Run


def sentence(run: Run) -> str:
    """Return the rates and their reasons in words, for a combined run those of all shards; empty if not recorded."""
    return " ".join(dict.fromkeys(str(each["summary"]) for each in _recorded(run) if each.get("summary")))


def load(run: Run) -> dict[str, str]:
    """Return what decides the load by name, without the measurements from which it was chosen."""
    found: dict[str, set[str]] = {}
    for each in _recorded(run):
        paths = {name: f"every {path.get('interval_ms')} ms" for name, path in (each.get("paths") or {}).items()}
        for name, value in (paths | {"Locust users": each.get("users"), "pace": each.get("pace")}).items():
            found.setdefault(name, set()).add(str(value))
    return {name: " or ".join(sorted(values)) for name, values in found.items()}


def _recorded(run: Run) -> list[dict[str, Any]]:
    parts = [run.facts, *(run.facts.get("shards") or {}).values()]
    return [part["rates"] for part in parts if isinstance(part.get("rates"), dict)]
