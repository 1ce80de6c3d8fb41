"""Makes a verdict from the few keys of its stored form that a test cares about."""

from dataclasses import replace
from types import SimpleNamespace
from typing import Any

import msgspec

from chaosblink.judgement.experiment_verdicts import terms_of
from chaosblink.recording.verdict_files import from_json
from chaosblink.recording.verdicts import Verdict

_BLANK = Verdict.without_figures("", "", "", "unknown", "").to_json()


def a_verdict(entry: dict[str, Any], promise: Any = None) -> Verdict:
    """Return the verdict with these keys. `promise` is a `Promise`, or has some of its attributes."""
    verdict = from_json(_BLANK | entry | {"facts": msgspec.to_builtins(entry.get("facts", []))})
    if promise is None:
        return verdict
    defaults = {"id": verdict.promise, "checker": "", "bound_key": ""}
    about: Any = SimpleNamespace(
        arguments=promise.arguments, **{name: getattr(promise, name, value) for name, value in defaults.items()}
    )
    return replace(verdict, promise=about.id, terms=terms_of(about))
