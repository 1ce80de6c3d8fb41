"""The quick check of a schema accepts nothing that the library jsonschema refuses."""

from __future__ import annotations

from typing import Any

import pytest

from chaosblink.judgement.promise_entries import ENTRY
from chaosblink.system import schemas
from chaosblink.system.quick_schema import plainly_fits

VALID = {
    **dict.fromkeys(("id", "sentence", "component", "checker", "unit", "reason", "source"), "text"),
    "bound": 8000,
    "applies_to": {"tags": ["kill"]},
}
SCALARS = [None, True, 0, -1, 1, 8.0, "", "every", "other"]
COLLECTIONS = [[], [""], ["a"], [1], {}, {"tags": []}, {"methods": ["a"]}, {"except": ["a"]}, {"tags": ["a"], "b": 1}]


@pytest.mark.parametrize("key", [*ENTRY["properties"], "misspelt"])
def test_it_agrees_with_the_library_on_a_promise(key: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(schemas, "plainly_fits", lambda *_: False)
    without_key = {name: value for name, value in VALID.items() if name != key}
    for entry in [without_key, *(VALID | {key: value} for value in (*SCALARS, *COLLECTIONS))]:
        assert plainly_fits(entry, ENTRY) == (not list(schemas.schema_problems(entry, ENTRY))), entry


@pytest.mark.parametrize("schema", [{"maximum": 9}, {"if": {}, "then": {}}, {"items": False}, {"items": [{}]}])
def test_what_it_does_not_know_is_left_to_the_library(schema: dict[str, Any]) -> None:
    assert not plainly_fits([1], schema)
