"""Makes a `Target` from the few members that a test needs."""

from __future__ import annotations

from typing import Any

from chaosblink.platforms import Target


def fake_target(**members: Any) -> Any:
    """Return a target with these attributes and functions. It has no services, and otherwise the defaults."""
    members.setdefault("services", dict)
    own = {name: staticmethod(value) if callable(value) else value for name, value in members.items()}
    return type("FakeTarget", (Target,), own)()
