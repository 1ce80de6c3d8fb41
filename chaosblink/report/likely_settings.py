"""Names the setting that probably broke a promise of a described platform, where the run's evidence supports it."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any

LOST = re.compile(r"(?<!of )\b[1-9]\d* (of \d+ acknowledged writes )?lost")
"""How the checkers of durability say that writes are missing, and not that there are too many."""


def sentences(settings: Any, verdicts: list[dict[str, Any]]) -> list[str]:
    """Return a sentence for each setting that explains a failure; `settings` is that key of run.json."""
    if not isinstance(settings, dict):
        return []
    failed = [row for row in verdicts if row["verdict"] == "fail"]
    by_kind = [(row["experiment"].partition("-")[0], row) for row in failed]
    known = [(kind, row) for kind, row in by_kind if isinstance(settings.get(kind), dict)]
    return list(dict.fromkeys(text for kind, row in known for text in _explained(kind, settings[kind], row)))


def _explained(kind: str, told: dict[str, str], row: dict[str, Any]) -> Iterator[str]:
    if LOST.search(row["why"]) and told.get("replication") == "asynchronous":
        if kind == "postgresql":
            name = (
                "synchronous_standby_names"
                if told.get("synchronous_standby_names") == "empty"
                else "synchronous_commit"
            )
            yield f"PostgreSQL probably lost writes because commits wait for no standby: {name} is {told.get(name)}."
        else:
            yield (
                "Redis probably lost writes because its master acknowledges them before a replica has them; "
                f"min-replicas-to-write ({told.get('min-replicas-to-write')}) can only limit that loss."
            )
    waited, worst = str(told.get("down-after-milliseconds")), row["measured"].get("max")
    late = row["promise"].startswith("redis-writes-within") and waited.isdecimal() and worst is not None
    if late and worst - int(waited) <= row["bound"] < worst and worst >= int(waited):
        yield (
            "Redis probably took too long because its Sentinels wait before a failover: "
            f"down-after-milliseconds is {waited}, and the bound is {row['bound']:g} ms."
        )
    if kind == "vault" and told.get("seal") == "shamir" and "is sealed" in row["why"]:
        yield "Vault's killed server stayed sealed because it has no auto-unseal: its seal is shamir."
